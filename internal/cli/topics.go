package cli

import "github.com/spf13/cobra"

// topics returns the texts that "unio help" shows besides those of the commands. For cobra, a
// command that cannot run is such a text.
func topics() []*cobra.Command {
	return []*cobra.Command{
		{
			Use:   "configuration",
			Short: "The configuration file",
			Long: `The broker reads one file, in the syntax of mosquitto.conf(5):

  unio -c FILE                       start the broker with it
  unio -c FILE --test-config         check it, and the files that it names
  unio -c FILE --test-config -v      show each value, and its source

Every command that needs the file takes it with -c, --config or --config-file.

'unio init' writes one. A minimal file for a broker that other hosts can reach:

  listener 1883
  password_file passwords

The command 'unio passwd -c passwords NAME' creates the password file.

Without a file the broker listens on port 1883 on localhost only, and accepts all
clients.`,
		},
		{
			Use:   "signals",
			Short: "How the broker handles signals",
			Long: `  SIGTERM, SIGINT  stop; a second signal ends the process at once
  SIGHUP           reload the configuration, the password files and the ACL files,
                   and reopen the log file
  SIGUSR1          sync all stored data to disk
  SIGUSR2          print the subscription tree to standard output
  SIGRTMIN+1       reopen the log file

After SIGHUP, new clients wait up to 5 seconds for the reload to finish. If the
configuration has an error, the broker logs it and keeps the old one.`,
		},
		{
			Use:   "exit-status",
			Short: "What the exit statuses mean",
			Long: `The broker:

   0  it was stopped by SIGTERM or SIGINT
   1  it cannot listen, or the only errors are about TLS
   3  an invalid argument, or an error in the configuration or in a file that it names
  13  the only errors are plugins

The other commands exit with 0 after success. 'unio help test' and 'unio help explain'
list the other statuses of these commands. docs/tools.md has those of all commands.`,
		},
		{
			Use:   "environment",
			Short: "Environment variables",
			Long: `The broker:

  MOSQUITTO_PERSISTENCE_LOCATION  the data directory; overrides
                                  persistence_location in the configuration
  STATE_DIRECTORY,                where each configuration without a persistence line gets
  XDG_STATE_HOME, HOME            a data directory; the first one that is set counts
  UNIO_DEFAULT_DATA               that data directory itself, also under the name mosquitto
  UNIO_KEEP_BRIDGE_IDS            unless it is empty, bridges keep their default client
                                  ids under a new host name; the image sets it
  MOSQUITTO_DYNSEC_PASSWORD       the password of the first administrator, if the broker
                                  creates the dynamic security file
  PUID, PGID                      the ids of the user and the group that the broker runs
                                  as if root starts it; overrides user in the
                                  configuration
  UNIO_FIRST_USERS                lines of NAME:PASSWORD, from which the broker creates
                                  users if it has never had any
  UNIO_FIRST_OPERATOR             NAME:PASSWORD of an admin, whom the broker creates if
                                  it has never had an operator
  UNIO_FIRST_USERS_FILE,          files with the same content
  UNIO_FIRST_OPERATOR_FILE
  UNIO_SETUP_HOST                 --remote-setup for a container: the name or address of
                                  its host
  TPM2OPENSSL_TCTI                the TPM for keyfile and bridge_keyfile, if it is not
                                  device:/dev/tpmrm0

The other commands:

  XDG_CONFIG_HOME, HOME  the directory with the default options of pub, sub, rr and ctrl
  UNIO_PASSWORD          the password of 'unio explain --login'
  UNIO_KEY               the API key for an admin listener's URL, for 'unio clients' and
                         the other operator commands

All commands:

  NO_COLOR  with any value, terminals show no colours`,
		},
	}
}
