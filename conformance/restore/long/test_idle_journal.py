"""An idle server or cluster writes at most one object a minute."""

import time

import pytest
from copies import contents
from journal_site import Site, encrypt, new_key, wait_for_copy
from zones import Zones

MINUTES = 3


@pytest.mark.timeout(600)
def test_an_idle_site_writes_at_most_one_object_a_minute(site: Site, tmp_path_factory: pytest.TempPathFactory) -> None:
    with Site(tmp_path_factory.mktemp("j")) as cluster:
        site.begin(site.single("a"))
        cluster.etcd.start()
        for name in "abc":
            cluster.begin(cluster.node(name))
        for one in (site, cluster):
            Zones(one).begin_everywhere()
            encrypt(one.all[0], new_key(one.all[0]))
            wait_for_copy(one.all[0])
        # In its first minute, an HSM cluster gets its daily backup.
        time.sleep(65)
        start = time.time()
        time.sleep(60 * MINUTES)
        for one in (site, cluster):
            ages = [file.stat().st_mtime - start for file in contents(one.target)]
            written = sorted(round(age) for age in ages if 0 <= age < 60 * MINUTES)
            print(f"\n{len(one.all)} idle server(s) wrote objects after {written} of {60 * MINUTES} seconds")
            assert one.files() and len(written) <= MINUTES
            # The writer was idle, not broken.
            new_key(one.all[0])
