# Members of release 1.1.0 and of this one replace each other as the leader, and no acknowledged write is lost.

use strict;
use warnings;

use Test::More;
use UpgradeTests qw(test_mixed_releases);

test_mixed_releases('1.1.0');

done_testing();
