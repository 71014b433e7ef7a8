# shellcheck shell=bash
# Sets emulator to the command that runs the programs of $file on this machine. It is empty if they
# run as they are. The ARM1176 is the processor of the Raspberry Pi 1 and Zero.

# shellcheck disable=SC2034 # The scripts that source this one read it.
case ${file:?} in
*amd64* | *x86_64* | *386*) emulator=() ;;
*arm64* | *aarch64*) emulator=(/usr/bin/qemu-aarch64-static -cpu cortex-a53) ;;
*arm*) emulator=(/usr/bin/qemu-arm-static -cpu arm1176) ;;
*) fail "the processor of $file is unknown" ;;
esac
