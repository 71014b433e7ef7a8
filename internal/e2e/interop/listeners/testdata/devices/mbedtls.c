#include <mbedtls/net_sockets.h>
#include <mbedtls/ssl.h>
#include <sys/random.h>

#include "device.h"

static mbedtls_ssl_context session;

static int fill_randomly(void *unused, unsigned char *data, size_t size) {
	return getrandom(data, size, 0) == (ssize_t)size ? 0 : -1;
}

static int tls_begin(int *socket, const char *key) {
	static mbedtls_ssl_config config;
	static mbedtls_net_context net;
	net.fd = *socket;
	mbedtls_ssl_config_defaults(&config, MBEDTLS_SSL_IS_CLIENT, MBEDTLS_SSL_TRANSPORT_STREAM,
				    MBEDTLS_SSL_PRESET_DEFAULT);
	mbedtls_ssl_conf_authmode(&config, MBEDTLS_SSL_VERIFY_NONE);
	mbedtls_ssl_conf_rng(&config, fill_randomly, NULL);
	mbedtls_ssl_conf_max_frag_len(&config, MBEDTLS_SSL_MAX_FRAG_LEN_1024);
	if (mbedtls_ssl_setup(&session, &config) != 0) return 0;
	mbedtls_ssl_set_bio(&session, &net, mbedtls_net_send, mbedtls_net_recv, NULL);
	return mbedtls_ssl_handshake(&session) == 0;
}

static int tls_send(const unsigned char *data, size_t size) {
	return mbedtls_ssl_write(&session, data, size) == (int)size;
}

static int tls_receive_record(unsigned char *data, size_t size) {
	return mbedtls_ssl_read(&session, data, size);
}
