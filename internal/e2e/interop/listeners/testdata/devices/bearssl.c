#include <bearssl.h>

#include "device.h"

static br_sslio_context stream;

static int from_socket(void *fd, unsigned char *data, size_t size) {
	int n = read(*(int *)fd, data, size);
	return n > 0 ? n : -1;
}

static int to_socket(void *fd, const unsigned char *data, size_t size) {
	return write(*(int *)fd, data, size);
}

/* BearSSL asks for the records that fit its buffers. These have Tasmota's sizes. */
static int tls_begin(int *socket, const char *key) {
	static unsigned char in[RECORD + 325], out[RECORD + 85], point[65];
	static br_ssl_client_context client;
	static br_x509_minimal_context unused;
	static br_x509_knownkey_context known;
	for (size_t i = 0; i < sizeof point; i++) sscanf(key + 2 * i, "%2hhx", &point[i]);
	br_ssl_client_init_full(&client, &unused, NULL, 0);
	br_x509_knownkey_init_ec(&known, &(br_ec_public_key){BR_EC_secp256r1, point, sizeof point},
				 BR_KEYTYPE_SIGN);
	br_ssl_engine_set_x509(&client.eng, &known.vtable);
	br_ssl_engine_set_buffers_bidi(&client.eng, in, sizeof in, out, sizeof out);
	br_sslio_init(&stream, &client.eng, from_socket, socket, to_socket, socket);
	return br_ssl_client_reset(&client, "localhost", 0);
}

static int tls_send(const unsigned char *data, size_t size) {
	return br_sslio_write_all(&stream, data, size) == 0 && br_sslio_flush(&stream) == 0;
}

static int tls_receive_record(unsigned char *data, size_t size) {
	return br_sslio_read(&stream, data, size);
}
