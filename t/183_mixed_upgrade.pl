# Members of the previous release and of this one replace each other as the leader, and no acknowledged write is lost.

use strict;
use warnings;

use Test::More;
use UpgradeTests qw(test_mixed_releases);

test_mixed_releases();

done_testing();
