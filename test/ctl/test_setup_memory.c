/*-------------------------------------------------------------------------
 *
 * test_setup_memory.c
 *      The limits of control groups, and the parameters for an amount of memory.
 *-------------------------------------------------------------------------
 */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include <cmocka.h>

#include "base/file.h"
#include "cluster/text.h"
#include "ctl/services.h"
#include "ctl/setup/setup_memory.h"

static void
put(const char *path, const char *text)
{
	Error error;

	assert_true(file_replace(path, text, strlen(text), 0600, &error));
}

static void
the_lowest_limit_counts(void **state)
{
	char root[] = "/tmp/test_setup_memory.XXXXXX";

	(void) state;
	assert_non_null(mkdtemp(root));
	assert_int_equal(chdir(root), 0);
	assert_true(RUN("mkdir", "-p", "a/b/c", "memory"));
	put("a/memory.max", "1073741824\n");
	put("a/b/memory.max", "2147483648\n");
	put("a/b/c/memory.max", "max\n");
	put("memory/memory.limit_in_bytes", "536870912\n");
	assert_int_equal(setup_memory_limit_mb("0::/a/b/c\n", root), 1024);
	assert_int_equal(setup_memory_limit_mb("0::/\n", root), INT64_MAX);
	assert_int_equal(setup_memory_limit_mb("", root), INT64_MAX);
	/* a container sees its own group as the root */
	assert_int_equal(setup_memory_limit_mb("5:cpu:/x\n4:memory:/docker/1\n0::/\n", root), 512);
	assert_true(RUN("rm", "-r", root));
}

static void
expect(int64_t memory_mb, const char *name, const char *value)
{
	json_t *parameters = setup_memory_parameters(memory_mb);

	assert_string_equal(text_of(parameters, name), value);
	json_decref(parameters);
}

static void
parameters_are_bounded(void **state)
{
	(void) state;
	expect(1, "shared_buffers", "32MB");
	expect(512, "work_mem", "4MB");
	expect(16384, "shared_buffers", "4GB");
	expect(16384, "effective_cache_size", "12GB");
	expect(16384, "work_mem", "10MB");
	expect(INT64_MAX, "maintenance_work_mem", "2GB");
	expect(INT64_MAX, "work_mem", "256MB");
}

int
main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(the_lowest_limit_counts),
		cmocka_unit_test(parameters_are_bounded),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
