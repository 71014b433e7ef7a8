#include <wolfssl/options.h>
#include <wolfssl/ssl.h>

#include "device.h"

static WOLFSSL *session;

static int tls_begin(int *socket, const char *key) {
	wolfSSL_Init();
	WOLFSSL_CTX *context = wolfSSL_CTX_new(wolfSSLv23_client_method());
	wolfSSL_CTX_set_verify(context, WOLFSSL_VERIFY_NONE, NULL);
	wolfSSL_CTX_UseMaxFragment(context, WOLFSSL_MFL_2_10);
	session = wolfSSL_new(context);
	wolfSSL_set_fd(session, *socket);
	return wolfSSL_connect(session) == WOLFSSL_SUCCESS;
}

static int tls_send(const unsigned char *data, size_t size) {
	return wolfSSL_write(session, data, size) == (int)size;
}

static int tls_receive_record(unsigned char *data, size_t size) {
	return wolfSSL_read(session, data, size);
}
