/* A device with a TLS buffer of 1,024 bytes: device PORT BYTES KEY
 *
 * It sends its standard input, and copies BYTES bytes of the answer to its standard output. It ends
 * with status 1 at a record that does not fit. KEY is the server's public P-256 point in hexadecimal
 * digits. Each library's file defines the three functions below. */
#include <arpa/inet.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

enum { RECORD = 1024 };

static int tls_begin(int *socket, const char *key);
static int tls_send(const unsigned char *data, size_t size);
static int tls_receive_record(unsigned char *data, size_t size);

int main(int argc, char **argv) {
	static unsigned char data[16384];
	if (argc != 4) return 2;
	struct sockaddr_in server = {AF_INET, htons(atoi(argv[1])), {htonl(INADDR_LOOPBACK)}};
	int fd = socket(AF_INET, SOCK_STREAM, 0);
	if (connect(fd, (struct sockaddr *)&server, sizeof server) != 0 || !tls_begin(&fd, argv[3]) ||
	    !tls_send(data, fread(data, 1, RECORD, stdin))) {
		fputs("no connection", stderr);
		return 1;
	}
	for (int missing = atoi(argv[2]); missing > 0;) {
		int size = tls_receive_record(data, sizeof data);
		if (size <= 0 || size > RECORD) {
			fprintf(stderr, "a read returns %d", size);
			return 1;
		}
		missing -= fwrite(data, 1, size, stdout);
	}
	return 0;
}
