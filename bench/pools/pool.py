"""Writes through psycopg's pool with its defaults; see bench/lib/BenchPools.pm."""

import os
import sys
import threading
import time

import psycopg
from psycopg_pool import ConnectionPool


def write(route, conninfo, statement, pause_s):
    # PgBouncer before 1.21 cannot pool prepared statements.
    options = {"prepare_threshold": None} if route == "pgbouncer" else {}
    pool = ConnectionPool(conninfo, kwargs=options)
    pool.wait()
    while True:
        try:
            with pool.connection() as connection:
                outcome = connection.execute(statement).fetchone()[0]
        except psycopg.Error as error:
            outcome = f"error {str(error)!r}"
        os.write(1, f"{route} {time.time_ns() // 1000000} {outcome}\n".encode())
        time.sleep(pause_s)


def main(statement, pause_ms, *routes):
    for route, conninfo in zip(routes[0::3], routes[1::3]):
        threading.Thread(target=write, args=(route, conninfo, statement, int(pause_ms) / 1000)).start()


main(*sys.argv[1:])
