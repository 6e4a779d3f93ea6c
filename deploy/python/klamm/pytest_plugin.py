"""Fixtures that pytest finds once the package is installed. Under pytest-xdist, each worker has its own clusters."""

from collections.abc import Iterator

import pytest

from klamm import Cluster


def pytest_configure(config: pytest.Config) -> None:
    config.addinivalue_line("markers", "klamm(**options): the arguments of klamm.Cluster for the fixture klamm_cluster")


@pytest.fixture
def klamm_cluster(request: pytest.FixtureRequest) -> Iterator[Cluster]:
    """A running cluster for this test alone. `@pytest.mark.klamm(...)` takes the arguments of `Cluster`."""
    marker = request.node.get_closest_marker("klamm")
    with Cluster(*marker.args, **marker.kwargs) if marker else Cluster() as cluster:
        yield cluster
