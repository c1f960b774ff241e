# Sealing: opens the secrets of the DCS with openssl, independently of src/config/seal.c.

package Sealing;

use strict;
use warnings;

use Exporter qw(import);
our @EXPORT_OK = qw(configured_key reveals);

use PatroniCluster;

# The key that is derived from a password of the configuration file.
sub configured_key
{
	my ($password) = @_;
	my @options = map { ('-kdfopt', $_) } "pass:$password", 'salt:patroni_bgw seal', qw(n:16384 r:8 p:1);

	return (PatroniCluster::run_command([ qw(openssl kdf -keylen 32), @options, 'SCRYPT' ]))[1] =~ s/\W//gr;
}

# Does the key reveal the text?  Without the check of its tag, GCM is counter mode.
sub reveals
{
	my ($key, $sealed, $text) = @_;
	my ($nonce, $box) = $sealed =~ /^sealed:1:(.{24})(.*)/ or die "not sealed: $sealed\n";
	my ($status, $plain) = PatroniCluster::run_command([ qw(openssl enc -d -aes-256-ctr -K), $key, '-iv', "${nonce}00000002" ], input => pack 'H*', $box);

	die "openssl has failed\n" if $status != 0;
	return index($plain, $text) >= 0 ? 1 : 0;
}

1;
