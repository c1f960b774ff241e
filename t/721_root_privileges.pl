# run as root
# The user postgres can edit the configuration.  What it names there, root does not read, write, give away or sign
# unattended; what root names itself still works.

use strict;
use warnings;

use Hosts;
use PatroniCluster;
use Test::More;

my $obstacle = Hosts::obstacle();

plan skip_all => "the procedures of the manual need hosts with systemd: $obstacle" if $obstacle;

my $hosts = Hosts->new;
my $etc = '/etc/patroni_bgw';
my $timer = 'systemctl reset-failed; systemctl start patroni_renew@main';

sub run { my ($command) = @_; return $hosts->run_on(1, $command); }
sub names { return $hosts->on(1, "openssl x509 -in $etc/main-node.pem -noout -ext subjectAltName"); }

# The original file with one change.
sub edit { my ($script) = @_; return $hosts->on(1, "sed '$script' /root/original.yml > $etc/main.yml"); }
sub password_file { my ($path) = @_; return edit("/superuser:/,/password/s,password: .*,password_file: $path,"); }

$hosts->boot(1);
like(run('patroni_ctl setup --secure --scope demo --clients 10.0.0.0/24 --force --members 10.0.0.1 --data-dir /srv/new/data'),
	qr{^0 .*Gave directory /srv/new/data}s, 'setup creates a data directory');
$hosts->wait_for('the cluster runs', sub { run('sleep 1; patroni_ctl show-config; patroni_ctl list') =~ /ttl:.*Leader +\| running/s });
$hosts->on(1, "umask 077; cp $etc/main.yml /root/original.yml; mkdir -p /etc/credstore; echo dummy | tee /etc/private /etc/credstore/other");

# --- what root names ---

like(run('umask 077; echo "ttl: 61" > /root/change; patroni_ctl edit-config --force --apply /root/change'), qr/^0 .*ttl: 61/s, 'a private file as an argument');
like(run('echo "SELECT 6 * 7" > /root/change; PGPASSWORD=$(patroni_ctl show-password superuser) patroni_ctl query -U postgres --file /root/change'), qr/^0 .*^42/ms, 'also for a query');
like(run('umask 077; echo "*:*:*:postgres:$(patroni_ctl show-password superuser)" > /root/.pgpass; patroni_ctl query -U postgres --file /root/change && rm /root/.pgpass'),
	qr/^0 .*^42/ms, 'its own password file');
like(run('EDITOR=\'echo $(id -un) $HOME\' HOME=/root patroni_ctl edit-config --force'), qr{^0 root /root }, 'the editor is run as root');
like(run('install -o postgres -m 600 /root/original.yml /root/copy.yml; chmod 700 /root; patroni_ctl -c /root/copy.yml list'), qr/^0 .*Leader/s, 'a file in a private directory');
like(run('patroni_ctl setup --secure --force --members 10.0.0.1 /root/new.yml'), qr{Wrote /root/new-node.pem}, 'setup can write there');
like(run('patroni_ctl node export 10.0.0.1 | grep -c "PRIVATE KEY"'), qr/^0 1/, 'the export has the key of the CA');
like(run("patroni_store $etc/main.yml"), qr/cannot be run as root/, 'a service is still refused');
like(run("patroni_ctl setup --site a --second-site b --members 10.0.2.1 --witness-dcs 10.0.0.1,10.0.2.1,10.0.3.1 && cmp $etc/sites/b/main.ca.key $etc/main.ca.key"),
	qr/^0 /, 'a second site gets the CA');

my $password = q{$(patroni_ctl show-password restapi)};

like(run("umask 077; echo $password > /root/rest; PATRONI_CTL_USERNAME=\$(sed -n '/^restapi/,\$s/^ *username: //p' $etc/main.yml | head -n 1 | tr -d '\"')"
	  . ' PATRONI_CTL_PASSWORD_FILE=/root/rest patroni_ctl reload demo --force'), qr/^0 .*Reload request received/s, 'a private file in a variable');
like(run("install -m 600 $etc/main.ca.crt /root/ca.crt; PATRONI_CTL_CACERT=/root/ca.crt patroni_ctl reload demo --force"), qr/^0 .*Reload request received/s,
	'also one that a library opens');

# --- reading ---

password_file('/etc/private');
for my $command ('patroni_ctl show-password superuser', 'patroni_ctl renew-certificate --if-due', "patroni_supervisor --validate $etc/main.yml")
{
	like(run($command), qr{/etc/private.*Permission denied}, "$command cannot read a file of root");
}
like(run("cp $etc/main.yml /root/own.yml; patroni_ctl -c /root/own.yml show-password superuser"), qr/^0 dummy/, 'a configuration of root can name it');
like(run('chgrp postgres /root/own.yml; chmod g+w /root/own.yml; patroni_ctl -c /root/own.yml show-password superuser'), qr/^1 .*Permission denied/s, 'unless postgres can edit that');
my $show = 'patroni_ctl -c /root/own.yml show-password superuser';

like(run("chown 4321:4321 /root/own.yml; SUDO_UID=4321 $show"), qr/^0 dummy/, 'so can that of the operator who runs sudo');
like(run("SUDO_UID=4322 $show"), qr/^1 .*Permission denied/s, "but not another user's");
like(run("chgrp postgres /root/own.yml; SUDO_UID=4321 $show"), qr/^1 .*Permission denied/s, 'nor one that postgres can edit');
like(run('SUDO_UID=$(id -u postgres) patroni_ctl show-password superuser'), qr/^1 .*Permission denied/s, 'even if postgres runs sudo');
password_file('$CREDENTIALS_DIRECTORY/../private');
like(run('CREDENTIALS_DIRECTORY=/etc/credstore patroni_ctl show-password superuser'), qr/^1 .*Permission denied/s, 'a path is no credential');
password_file('$CREDENTIALS_DIRECTORY/other');
like(run('patroni_ctl show-password superuser'), qr/^1 .*add LoadCredential/s, "another service's credential is not read");

my $drop_in = '/etc/systemd/system/patroni_supervisor@main.service.d/override.conf';

$hosts->on(1, "cat > $drop_in", input => "[Service]\nLoadCredential=other:/etc/credstore/other\n");
like(run("patroni_ctl show-password superuser && rm $drop_in"), qr/^0 dummy/, 'one of this unit is');

# --- writing ---

$hosts->on(1, "cp -p $etc/main.ca.crt $etc/other.ca.crt; cp -p $etc/main.ca.key $etc/other.ca.key");
edit("s,$etc/main,$etc/other,g");
like(run("patroni_ctl $_"), qr/^1 .*other.ca.key.*Permission denied/s, "$_ does not use another CA") for 'renew-certificate', 'node export 10.0.0.1', 'setup --force';
$hosts->on(1, 'mkdir /etc/empty.d; runuser -u postgres -- ln -s /etc /srv/new/link');
for my $path (qw(/etc/new.d /etc/empty.d /srv/new/link/new.d /srv/../etc/new.d))
{
	edit("s,/srv/new/data,$path,");
	like(run('patroni_ctl setup --force'), qr/^1 .*in a system directory/s, "setup refuses $path");
}
like(run('test ! -e /etc/new.d && stat -c %U /etc/empty.d'), qr/^0 root/, 'and has changed neither');
$hosts->on(1, 'mkdir -m 700 /srv/closed; touch /srv/closed/other');
edit('s,/srv/new/data,/srv/closed/data,');
like(run('patroni_ctl setup --force'), qr{^1 .*postgres cannot use directory.*chmod o\+x /srv/closed"}s, 'and a directory that postgres cannot reach');

# --- signing ---

edit('s,^postgresql:,&\n  proxy_address: db.example:5432,');
$hosts->on(1, $timer);
unlike(names(), qr/db\.example/, 'the timer does not add a name');
like(run('TRIGGER_UNIT=own.timer patroni_ctl renew-certificate --if-due'), qr/^0 .*does not sign it/s, 'nor does another timer');
like(run("cp /bin/sh /root/cron; /root/cron -c 'patroni_ctl renew-certificate --if-due; exit'"), qr/^0 .*does not sign it/s, 'or a job of cron');
unlike(names(), qr/db\.example/, 'and the certificate is unchanged');
like(run('patroni_ctl renew-certificate --if-due'), qr/^0 .*additional name "db\.example".*Wrote/s, 'root does, and sees it');

# Make the certificate due by signing it for ten days.
sub shorten
{
	my ($ca) = @_;

	$hosts->on(1, "cd $etc; pem=\$(openssl x509 -in main-node.pem -x509toreq -copy_extensions copy -key main-node.pem"
		  . " | openssl x509 -req -copy_extensions copy -CA $ca.crt -CAkey $ca.key -days 10 && openssl pkey -in main-node.pem) && echo \"\$pem\" > main-node.pem");
	return like(run("$timer && openssl x509 -in $etc/main-node.pem -noout -checkend 8640000"), qr/^0 /, "the timer renews a certificate of $ca");
}

shorten('main.ca');
like(names(), qr/db\.example/, 'and keeps the name');

# the subject and the key identifier of the CA, with another key
$hosts->on(1, "cd $etc; openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -keyout forged.key -out forged.crt -subj '/O=demo/CN=patroni_bgw CA'"
	  . q{ -addext subjectKeyIdentifier=$(openssl x509 -in main.ca.crt -noout -ext subjectKeyIdentifier | tail -n 1 | tr -d ' ')});
shorten('forged');
like(names(), qr/^(?!.*db\.example).*10\.0\.0\.1/s, "but only for the host's own names");

done_testing();
