/*-------------------------------------------------------------------------
 *
 * upgrade_seed.c
 *      Converts a standby with hard links, from a description of the upgraded primary.
 *
 * The seed is written after pg_upgrade and before the new server starts.  Each entry is a line
 * "KIND SIZE LENGTH PATH", followed by LENGTH bytes:
 *
 *   D  a directory
 *   F  a file of SIZE bytes, without its trailing zeros
 *   L  a hard link to the old file whose path follows, which must have at least SIZE bytes
 *   O  the same for a file that a standby may lack
 *
 * Since PostgreSQL 15, pg_upgrade keeps the OIDs of databases and tablespaces and the names of
 * relation files.  That is not relied on: a file is a link only if the primary's old file of that
 * name is the same inode, and is copied otherwise.  See "Database File Layout" and "Database Page
 * Layout" in the PostgreSQL manual.
 *-------------------------------------------------------------------------
 */
#include "ctl/upgrade/upgrade.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <glob.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/stat.h>
#include <unistd.h>
#include <openssl/evp.h>

#include "cluster/text.h"
#include "postgres/postgres_files.h"

#define CHUNK_BYTES	  (1024 * 1024)
#define PAGE_BYTES	  8192
#define NEW_PAGES_MAX 4096 /* unused pages that are expected at the end of a file */

typedef struct Seed
{
	Upgrade *up;
	FILE *file;
	EVP_MD_CTX *hash;
	int old_fd; /* the data directories */
	int new_fd;
	PGconn *source; /* while it is applied */
	FILE *copy;		/* for the kept standby, in case this member becomes the leader */
	long long offset;
} Seed;

static bool save_directory(Seed *seed, const char *path, const char *old_path);

static bool
open_seed(Seed *seed)
{
	seed->hash = EVP_MD_CTX_new();
	seed->old_fd = open(seed->up->old.data_dir, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
	seed->new_fd = open(seed->up->new.data_dir, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
	return (seed->file != NULL && seed->old_fd >= 0 && seed->new_fd >= 0 && seed->hash != NULL &&
			EVP_DigestInit_ex(seed->hash, EVP_sha256(), NULL) == 1) ||
		   upgrade_file_error(seed->up, "open", UPGRADE_SEED);
}

static void
close_seed(Seed *seed)
{
	if (seed->file != NULL)
		fclose(seed->file);
	if (seed->old_fd >= 0)
		close(seed->old_fd);
	if (seed->new_fd >= 0)
		close(seed->new_fd);
	EVP_MD_CTX_free(seed->hash);
}

static const char *
digest_of(Seed *seed)
{
	unsigned char bytes[EVP_MAX_MD_SIZE];
	unsigned length = 0;
	const char *text = "";

	(void) EVP_DigestFinal_ex(seed->hash, bytes, &length);
	for (unsigned i = 0; i < length; i++)
		text = upgrade_text(seed->up, "%s%02x", text, bytes[i]);
	return text;
}

/* --- on the primary --- */

static bool
put_entry(Seed *seed, char kind, const char *path, off_t size, const char *data, size_t length)
{
	char line[PATH_MAX + 64];

	snprintf(line, sizeof(line), "%c %lld %zu %s\n", kind, (long long) size, length, path);
	return (EVP_DigestUpdate(seed->hash, line, strlen(line)) == 1 &&
			EVP_DigestUpdate(seed->hash, data, length) == 1 && fputs(line, seed->file) >= 0 &&
			fwrite(data, 1, length, seed->file) == length) ||
		   upgrade_file_error(seed->up, "write", UPGRADE_SEED);
}

static bool
save_file(Seed *seed, const char *path, off_t size)
{
	static const char zeros[PAGE_BYTES];
	size_t length = (size_t) size;
	char *data;
	int fd;
	bool ok;

	if (size == 0)
		return put_entry(seed, 'F', path, 0, "", 0);
	fd = openat(seed->new_fd, path, O_RDONLY | O_CLOEXEC);
	if (fd < 0)
		return upgrade_file_error(seed->up, "open", path);
	data = mmap(NULL, length, PROT_READ, MAP_PRIVATE | MAP_POPULATE, fd, 0);
	close(fd);
	if (data == MAP_FAILED)
		return upgrade_file_error(seed->up, "read", path);
	while (length >= PAGE_BYTES && memcmp(data + length - PAGE_BYTES, zeros, PAGE_BYTES) == 0)
		length -= PAGE_BYTES;
	ok = put_entry(seed, 'F', path, size, data, length);
	munmap(data, (size_t) size);
	return ok;
}

/* Extending a relation is not logged, so a standby lacks the pages at its end that have no LSN. */
static off_t
replicated_size(const Seed *seed, const char *path, off_t size)
{
	int fd = size > 0 ? openat(seed->new_fd, path, O_RDONLY | O_CLOEXEC) : -1;
	uint64_t lsn;

	if (fd < 0)
		return size;
	for (int i = 0; i < NEW_PAGES_MAX && size >= PAGE_BYTES; i++, size -= PAGE_BYTES)
		if (pread(fd, &lsn, sizeof(lsn), size - PAGE_BYTES) != sizeof(lsn) || lsn != 0)
			break;
	close(fd);
	return size;
}

static bool
save_link(Seed *seed, const char *path, const char *old_path, off_t size)
{
	const char *name = strrchr(path, '/') + 1;
	const char *suffix = name + strspn(name, "0123456789");
	char init_fork[PATH_MAX + 8];

	/* of an unlogged relation, a standby has only the initialization fork */
	snprintf(init_fork, sizeof(init_fork), "%.*s_init", (int) (suffix - path), path);
	if (strcmp(suffix, "_init") != 0 && faccessat(seed->new_fd, init_fork, F_OK, 0) == 0)
		return true;
	if (text_after(suffix, "_fsm") != NULL || text_after(suffix, "_vm") != NULL)
		return put_entry(seed, 'O', path, 0, old_path, strlen(old_path));
	size = replicated_size(seed, path, size);
	return put_entry(seed, suffix[0] == '.' && size == 0 ? 'O' : 'L', path, size, old_path,
					 strlen(old_path));
}

/* A tablespace has a subdirectory for each version, whose name includes the catalog version. */
static const char *
version_directory(Upgrade *up, const UpgradeSide *side, const char *tablespace)
{
	glob_t found = { 0 };
	const char *path = NULL;

	if (glob(upgrade_text(up, "%s/%s/PG_%d_*", side->data_dir, tablespace, side->major), 0, NULL,
			 &found) == 0 &&
		found.gl_pathc == 1)
		path = upgrade_text(up, "%s", found.gl_pathv[0] + strlen(side->data_dir) + 1);
	else
		error_set(up->error, "\"%s\" does not have exactly one directory for PostgreSQL %d",
				  tablespace, side->major);
	globfree(&found);
	return path;
}

static bool
save_tablespace(Seed *seed, const char *tablespace)
{
	const char *path = version_directory(seed->up, &seed->up->new, tablespace);
	const char *old_path = version_directory(seed->up, &seed->up->old, tablespace);

	return path != NULL && old_path != NULL && put_entry(seed, 'D', tablespace, 0, "", 0) &&
		   save_directory(seed, path, old_path);
}

static bool
save_entry(Seed *seed, const char *parent, const char *old_parent, const char *name)
{
	char path[PATH_MAX];
	char old_path[PATH_MAX];
	struct stat status;
	struct stat old;

	if (!path_join(path, sizeof(path), parent, name) ||
		!path_join(old_path, sizeof(old_path), old_parent, name) ||
		fstatat(seed->new_fd, path, &status, 0) != 0)
		return upgrade_file_error(seed->up, "access", name);
	if (strcmp(parent, "./pg_replslot") == 0 || strcmp(parent, "./pg_stat") == 0)
		return true;
	if (strcmp(parent, "./pg_tblspc") == 0)
		return save_tablespace(seed, path);
	if (S_ISDIR(status.st_mode))
		return save_directory(seed, path, old_path);
	if (strcmp(parent, ".") == 0 && strcmp(name, "PG_VERSION") != 0)
		return true;
	if (status.st_nlink > 1 && fstatat(seed->old_fd, old_path, &old, 0) == 0 &&
		old.st_dev == status.st_dev && old.st_ino == status.st_ino)
		return save_link(seed, path, old_path, status.st_size);
	return save_file(seed, path, status.st_size);
}

static bool
save_directory(Seed *seed, const char *path, const char *old_path)
{
	struct dirent **entries;
	int count = scandirat(seed->new_fd, path, &entries, NULL, NULL);
	bool ok;

	if (count < 0)
		return upgrade_file_error(seed->up, "read", path);
	ok = strcmp(path, ".") == 0 || put_entry(seed, 'D', path, 0, "", 0);
	for (int i = 0; i < count; i++)
	{
		ok = ok && upgrade_tick(seed->up) &&
			 (entries[i]->d_name[0] == '.' || save_entry(seed, path, old_path, entries[i]->d_name));
		free(entries[i]);
	}
	free(entries);
	return ok;
}

/* Write the seed, which must not exist.  *digest is its SHA-256, as by upgrade_text(). */
bool
upgrade_save_seed(Upgrade *up, const char **digest)
{
	Seed seed = { .up = up,
				  .file = fopen(upgrade_text(up, "%s/" UPGRADE_SEED, up->new.data_dir), "wxe") };
	bool ok = open_seed(&seed) && save_directory(&seed, ".", ".") &&
			  (fflush(seed.file) == 0 || upgrade_file_error(up, "write", UPGRADE_SEED));

	if (ok)
		*digest = digest_of(&seed);
	close_seed(&seed);
	return ok;
}

/* --- on a standby --- */

/* The read function of fopencookie(). */
static ssize_t
fetch_chunk(void *cookie, char *buffer, size_t size)
{
	Seed *seed = cookie;
	const char *sql = upgrade_text(
		seed->up, "SELECT pg_catalog.pg_read_binary_file('" UPGRADE_SEED "', %lld, %zu, false)",
		seed->offset, size);
	PGresult *result = PQexecParams(seed->source, sql, 0, NULL, NULL, NULL, NULL, 1);
	ssize_t length = PQntuples(result) == 1 ? PQgetlength(result, 0, 0) : -1;

	if (length < 0 || (size_t) length > size)
		length = -1;
	else
	{
		memcpy(buffer, PQgetvalue(result, 0, 0), (size_t) length);
		(void) EVP_DigestUpdate(seed->hash, buffer, (size_t) length);
		(void) fwrite(buffer, 1, (size_t) length, seed->copy); /* see ferror() below */
		seed->offset += length;
	}
	PQclear(result);
	return length;
}

static bool
fail_damaged(Seed *seed)
{
	return error_set(seed->up->error,
					 "file \"" UPGRADE_SEED "\" on the leader is missing or damaged");
}

static bool
is_inside(const char *path)
{
	return text_after(path, "./") != NULL && strstr(path, "..") == NULL;
}

/* The WAL and the tablespaces stay where this member has them. */
static bool
make_directory(Seed *seed, const char *path)
{
	Upgrade *up = seed->up;
	const char *tablespace = text_after(path, "./pg_tblspc/");
	char target[PATH_MAX];
	bool ok;

	if (tablespace != NULL && strchr(tablespace, '/') == NULL)
		ok = realpath(upgrade_text(up, "%s/%s", up->old.data_dir, path), target) != NULL &&
			 symlinkat(target, seed->new_fd, path) == 0;
	else if (strcmp(path, "./pg_wal") == 0 && up->new.wal_dir[0] != '\0')
		ok = mkdir(up->new.wal_dir, 0777) == 0 &&
			 symlinkat(up->new.wal_dir, seed->new_fd, path) == 0;
	else
		ok = mkdirat(seed->new_fd, path, 0777) == 0;
	return ok || upgrade_file_error(up, "create", path);
}

static bool
make_file(Seed *seed, const char *path, off_t size, size_t length)
{
	char buffer[8 * PAGE_BYTES];
	bool has_zeros = (size_t) size > length;
	int fd = openat(seed->new_fd, path, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0666);
	bool ok = fd >= 0;

	while (ok && length > 0)
	{
		size_t part = length < sizeof(buffer) ? length : sizeof(buffer);

		if (fread(buffer, 1, part, seed->file) != part)
		{
			close(fd);
			return fail_damaged(seed);
		}
		errno = ENOSPC; /* of a short write */
		ok = write(fd, buffer, part) == (ssize_t) part;
		length -= part;
	}
	if (ok && has_zeros)
	{
		errno = posix_fallocate(fd, 0, size);
		ok = errno == 0;
	}
	if (fd >= 0 && close(fd) != 0)
		ok = false;
	return ok || upgrade_file_error(seed->up, "write", path);
}

static bool
make_link(Seed *seed, const char *path, off_t size, size_t length, bool is_optional)
{
	char old_path[PATH_MAX] = "";
	struct stat status;

	if (length >= sizeof(old_path) || fread(old_path, 1, length, seed->file) != length ||
		!is_inside(old_path))
		return fail_damaged(seed);
	if (fstatat(seed->old_fd, old_path, &status, 0) != 0)
		return (is_optional && errno == ENOENT) || upgrade_file_error(seed->up, "access", old_path);
	if (status.st_size < size)
		return error_set(seed->up->error, "file \"%s\" has %lld bytes, but %lld on the primary",
						 old_path, (long long) status.st_size, (long long) size);
	return linkat(seed->old_fd, old_path, seed->new_fd, path, 0) == 0 ||
		   upgrade_file_error(seed->up, "link", old_path);
}

static bool
apply_entry(Seed *seed, char *line)
{
	char *path;
	off_t size = strtoll(line + 1, &path, 10);
	size_t length = strtoull(path, &path, 10);

	path[strcspn(path, "\n")] = '\0';
	if (*path++ != ' ' || !is_inside(path))
		return fail_damaged(seed);
	if (line[0] == 'D')
		return make_directory(seed, path);
	if (line[0] == 'F')
		return make_file(seed, path, size, length);
	return make_link(seed, path, size, length, line[0] == 'O');
}

/* Create the new data directory from the seed on "source" and the old files.  Flushes nothing. */
bool
upgrade_apply_seed(Upgrade *up, PGconn *source, const char *digest)
{
	static char buffer[CHUNK_BYTES];
	Seed seed = { .up = up, .source = source };
	char line[PATH_MAX + 64];
	bool ok;

	if (mkdir(up->new.data_dir, 0777) != 0)
		return upgrade_file_error(up, "create", up->new.data_dir);
	seed.copy = fopen(upgrade_text(up, "%s/" UPGRADE_SEED, up->new.data_dir), "wxe");
	if (seed.copy == NULL)
		return upgrade_file_error(up, "create", UPGRADE_SEED);
	seed.file = fopencookie(&seed, "r", (cookie_io_functions_t){ .read = fetch_chunk });
	ok = open_seed(&seed) && setvbuf(seed.file, buffer, _IOFBF, sizeof(buffer)) == 0;
	while (ok && fgets(line, sizeof(line), seed.file) != NULL)
	{
		(void) upgrade_tick(up); /* the conversion is needed in any later phase too */
		ok = apply_entry(&seed, line);
	}
	ok = ok && (strcmp(digest_of(&seed), digest) == 0 || fail_damaged(&seed)) &&
		 ((fflush(seed.copy) == 0 && !ferror(seed.copy)) ||
		  upgrade_file_error(up, "write", UPGRADE_SEED));
	fclose(seed.copy);
	close_seed(&seed);
	return ok;
}
