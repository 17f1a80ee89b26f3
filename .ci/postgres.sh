# shellcheck shell=bash
# The section of .ci/run that starts databases.

postgres_dir=$work/postgres

# The tests of package outbox also run on PostgreSQL, and behind PgBouncer. Outside of CI they use the databases that
# REPRISE_TEST_POSTGRES and REPRISE_TEST_PGBOUNCER name, or are skipped. These servers listen only on sockets in their
# own directory.
postgres() {
  [ -n "${CI:-}" ] && [ -z "${REPRISE_TEST_POSTGRES:-}" ] || return 0
  { compgen -G '/usr/lib/postgresql/*/bin/initdb' && command -v pgbouncer; } >/dev/null || from_debian postgresql pgbouncer || return 1
  chmod go+x "$work" && mkdir -m 700 "$postgres_dir" || return 1
  [ "$(id -u)" != 0 ] || chown postgres "$postgres_dir" || return 1
  in_postgres initdb --no-sync -A trust -U postgres -E UTF8 --no-locale -D data >/dev/null &&
    in_postgres pg_ctl -s -w -D data -l log -o "-c listen_addresses= -k $postgres_dir" start &&
    share REPRISE_TEST_POSTGRES "host=$postgres_dir user=postgres dbname=postgres" && start_pgbouncer
}

# Each transaction gets another connection, and the default isolation is serializable.
start_pgbouncer() {
  cat >"$postgres_dir/pgbouncer.ini" <<END
[databases]
strict = host=$postgres_dir user=postgres
[pgbouncer]
unix_socket_dir = $postgres_dir
auth_type = any
pool_mode = transaction
server_round_robin = 1
logfile = $postgres_dir/pgbouncer.log
pidfile = $postgres_dir/pgbouncer.pid
END
  in_postgres psql -q "$REPRISE_TEST_POSTGRES" -c 'CREATE DATABASE strict' -c 'ALTER DATABASE strict SET default_transaction_isolation = serializable' &&
    in_postgres pgbouncer -q -d pgbouncer.ini &&
    timeout 10 sh -c 'until [ -s "$0" ]; do sleep 0.1; done' "$postgres_dir/pgbouncer.pid" &&
    share REPRISE_TEST_PGBOUNCER "host=$postgres_dir port=6432 user=postgres dbname=strict default_query_exec_mode=exec"
}

stop_postgres() {
  [ -d "$postgres_dir" ] || return 0
  [ ! -s "$postgres_dir/pgbouncer.pid" ] || kill "$(<"$postgres_dir/pgbouncer.pid")"
  in_postgres pg_ctl -s -D data -m immediate stop
}

# in_postgres PROGRAM ARGUMENT… runs a program of PostgreSQL, or PgBouncer. They refuse to run as root.
in_postgres() (
  program=$(compgen -G "/usr/lib/postgresql/*/bin/$1" | sort -V | tail -1 || command -v "$1") && shift && cd "$postgres_dir" || exit 1
  if [ "$(id -u)" = 0 ]; then runuser -u postgres -- "$program" "$@"; else "$program" "$@"; fi
)
