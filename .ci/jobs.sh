# The long jobs, each of at most an hour on two cores. `SEED=N bash .ci/run NAME` repeats a run.

seed=${SEED:-$((RANDOM * 1000 + 1))}

job_releases() {
  long_tests releases/ settee/test/install/
  on_plain_machine 'plain init' npm run test:long -- settee/test/install/init
  run site npm run docs:site
}

job_command() {
  long_tests $(git ls-files 'packages/product/settee/*.long.test.ts' ':!*/install/*') nestjs/test/
}

job_server() {
  long_tests packages/product/server/ examples/
}

job_packages() {
  long_tests packages/{calls,codecs,data,platform,sidecars,transactions,work}/ bench/
}

job_kills() {
  set_up
  export KILL_SEED=$seed
  KILL_ROUNDS=50 run "shop and bank from seed $seed" \
    npm run test:long -- shop/test/kill dbproxy/test/bank state/test/kill
  KILL_ROUNDS=25 run 'mixed shop and gateway' \
    npm run test:long -- shop/test/mixed-kill gateway/topics-kill
  KILL_ROUNDS=50 run 'bank on MySQL' npm run test:integration -- dbproxy/test/bank &
  KILL_ROUNDS=200 run 'kv faults' npm run test:integration -- kv/test/faults
  KILL_ROUNDS=200 run 'kv long faults' npm run test:long -- kv/test/faults
  wait
}

job_network() {
  run "shop on a lossy network from seed $seed" \
    npm start -- --once --nodes 3 --network --seed "$seed"
}

job_seeds() {
  set_up
  for program in $(programs packages/*/*/sim); do
    run "sim $program" npm run sim -- "$program" --seeds=long --seed="$seed"
  done
  export SCHEMA_SEEDS=$seed-$((seed + 399)) FAULT_SEEDS=$seed-$((seed + 19))
  export DIFFERENTIAL_SEED=$seed TEST_SEED=$seed
  run "long tests from seed $seed" npm run test:long -- generated-schemas gateway/faults
  run 'system tests' npm run test:system -- dbproxy/test/differential undo-property
  run 'integration tests' npm run test:integration -- dbproxy/test/differential undo-property
}

# The seeded histories of sharding, on the three databases at the same time.
job_histories() {
  local database main=packages/data/dbproxy/test/histories/main.ts
  set_up
  for database in postgres mysql mariadb; do
    run "histories on $database from seed $seed" \
      npm exec -- node --conditions=@settee/source "$main" "$database" "$seed-$((seed + 499))" &
  done
  wait
}

job_peers() {
  run_interop --all
  run 'shop on PostgreSQL' npm start -- --once --db postgres --mesh --python
  run 'shop with Java' npm start -- --once --java
}

job_databases() {
  long_tests interop/
  export DATABASE_MYSQL_FLAVOUR=mariadb
  step_integration
  run 'long tests on MariaDB' \
    npm run test:long -- dbproxy/test/{bank,move} settee/test/{check-database,check-tables,instances-mysql}
}

# The profiles of hosted databases, with every form of SQL, on the usual, oldest and newest releases.
job_hosted() {
  local release folder=$PWD/node_modules/.cache/databases
  set_up
  export HOSTED_FORMS=all
  for release in postgresql=15 mysql-server=8.0 mysql-server=9.6; do
    run "install $release" npm run setup:conda -- --prefix "$folder/${release/=/-}" "$release"
  done
  run 'hosted PostgreSQL' npm run test:system -- hosted/postgres
  run 'hosted poolers and MySQL' npm run test:integration -- hosted/poolers hosted/mysql
  export DATABASE_POSTGRES_BIN=$folder/postgresql-15/bin
  run 'hosted PostgreSQL 15' npm run test:system -- hosted/postgres
  run 'hosted poolers on PostgreSQL 15' npm run test:integration -- hosted/poolers
  for release in 8.0 9.6; do
    DATABASE_MYSQLD=$folder/mysql-server-$release/bin/mysqld \
      run "hosted MySQL $release" npm run test:integration -- hosted/mysql
  done
}

job_kubernetes() {
  set_up
  run kubernetes npm run interop -- kubernetes --all
}

job_mutants_transactions() {
  mutants tcc-xa tx
}

job_mutants_work() {
  mutants cluster durable raft saga scheduler
}

job_bench_calls() {
  benchmarks boot config dev gateway grpc guard hessian mesh observe registry rpc runtime
}

job_bench_data() {
  benchmarks archive at cluster dbproxy journal raft seata shop sql tcc tx xa
}

job_bench_work() {
  benchmarks mq partitions replication saga scale scheduler workflow
  run 'bench mq database' npm run bench -- mq database 64 1 bulk
  run 'bench mq growth' npm run bench -- mq database steady backlog
}

benchmarks() {
  set_up
  for program in "$@"; do run "bench $program" npm run bench -- "$program"; done
}

mutants() {
  set_up
  for target in "$@"; do
    run "mutants $target from seed $seed" npm run mutants -- "$target" --seed="$seed"
  done
}

# long_tests WORD...: the long tests whose path contains one of the words. Together, the jobs must
# name every long test; scripts/ci.system.test.ts checks that.
long_tests() {
  set_up
  KILL_SEED=$seed run "long tests from seed $seed" npm run test:long -- "$@"
}
