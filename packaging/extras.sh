#!/bin/sh
# Makes what belongs to one binary of a release: the list of its modules (SBOM), for Linux the deb
# and the rpm, and for Windows the installer. VERSION and SOURCE_DATE_EPOCH are in the environment.
#
#   packaging/extras.sh BINARY OS ARCH
set -eu
unset GOOS GOARCH GOARM GOAMD64 GO386 GOARM64 # those of the binary; the tools run here
BINARY=$1 GENERATED=bin/generated SBOM=bin/generated/sbom/$2_$3.cdx.json PACKAGE_ARCH=$3
export BINARY GENERATED SBOM PACKAGE_ARCH

mkdir -p bin/generated/sbom bin/packages
# The list has a checksum of the program that makes it, so that program must not contain paths.
GOFLAGS=-trimpath go tool -modfile=tools/release/go.mod cyclonedx-gomod bin \
	-json -std -noserial -notimestamp -version "$VERSION" -output "$SBOM" "$BINARY"

package() {
	go tool -modfile=tools/release/go.mod nfpm package -f packaging/nfpm.yaml -p "$1" -t bin/packages
}

case $2_$3 in
linux_*)
	package deb
	# The systems with rpm know 32 bits of ARM only as armv7hl, which also runs a binary for ARMv6.
	[ "$3" != arm6 ] || PACKAGE_ARCH=arm7
	package rpm
	;;
windows_amd64)
	command -v makensis >/dev/null || {
		echo "The installer for Windows needs makensis, which Debian has in the package nsis." >&2
		exit 1
	}
	makensis -V2 -WX -INPUTCHARSET UTF8 "-DVERSION=$VERSION" "-DNUMBERS=${VERSION%%[-+]*}" \
		"-DBINARY=$(realpath "$BINARY")" "-DGENERATED=$PWD/$GENERATED" "-DSBOM=$PWD/$SBOM" \
		"-DINSTALLER=$PWD/bin/packages/unio_${VERSION}_windows_amd64_setup.exe" \
		packaging/windows/unio.nsi
	;;
esac
