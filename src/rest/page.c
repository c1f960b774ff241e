/*-------------------------------------------------------------------------
 *
 * page.c
 *      Serves page.html, which is a part of the program.
 *-------------------------------------------------------------------------
 */
#include <stdio.h>
#include <string.h>

#include <openssl/evp.h>
#include <openssl/sha.h>

#include "rest/rest_internal.h"

__asm__(".pushsection .rodata\n"
		".hidden page_text\n"
		"page_text: .incbin \"src/rest/page.html\"\n"
		".byte 0\n"
		".popsection");
extern const char page_text[] __attribute__((visibility("hidden")));

/* restapi.ui; false without settings. */
bool
page_is_on(const Settings *settings)
{
	const json_t *value = restapi_setting(settings, "ui");
	bool is_on;

	return settings != NULL && (value == NULL || !value_to_bool(value, &is_on) || is_on);
}

/* With this status.  No script but its own runs in it, and no other site may frame it. */
void
page_answer(Connection *connection, const Settings *settings, int code)
{
	const char *script = strstr(page_text, "<script>") + strlen("<script>");
	unsigned char hash[SHA256_DIGEST_LENGTH];
	unsigned char text[2 * SHA256_DIGEST_LENGTH];
	char headers[400];

	SHA256((const unsigned char *) script, (size_t) (strstr(script, "</script>") - script), hash);
	EVP_EncodeBlock(text, hash, sizeof(hash));
	snprintf(headers, sizeof(headers),
			 "Content-Security-Policy: default-src 'none'; script-src 'sha256-%s'; style-src "
			 "'unsafe-inline'; "
			 "img-src data:; connect-src 'self'; form-action 'none'; frame-ancestors 'none'\r\n"
			 "Cache-Control: no-store\r\n",
			 text);
	answer_text(connection, settings, code, "text/html", headers, page_text);
}
