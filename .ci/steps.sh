# The steps of `bash .ci/run`. All seeds are fixed. `run` is defined in the file of that name.

step_all() {
  # First, while nothing beyond `npm ci` is installed, as for a new contributor.
  step_unit
  set_up
  # These have no deadlines, so they take the CPU time that the tests leave idle.
  (renice -n 19 -p $BASHPID >/dev/null && step_check; step_sim) &
  step_system
  step_integration
  step_plain_machine
  step_interop
  wait
}

step_unit() {
  run unit npm test
}

step_check() {
  run check npm run check
}

step_sim() {
  for program in $(programs packages/*/*/sim); do
    run "sim $program" npm run sim -- "$program" --seeds=short --workers=1
  done
}

step_system() {
  UNDO_SEEDS=60 DIFFERENTIAL_SEEDS=3 run system npm run test:system
}

step_integration() {
  set_up
  DIFFERENTIAL_SEEDS=3 UNDO_SEEDS=60 KILL_ROUNDS=3 run integration npm run test:integration
}

step_plain_machine() {
  set_up
  on_plain_machine 'plain unit' npm test -- mysql/column-types.test databases/test/shared.smoke
  on_plain_machine 'plain system' npm run test:system -- postgres/column-types databases/test/postgres
  on_plain_machine 'plain shop' npm start -- --once --db sharded --mesh --python
}

step_interop() {
  run_interop --short
}

# Installs the linter, the databases, Java and the other programs that tests need, once for each run.
set_up() {
  [[ -e $logs/setup.log ]] || run setup npm run setup:integration
}

# programs FOLDER...: the names of the simulations, interop programs or benchmarks in these folders.
programs() {
  find "$@" -maxdepth 1 -name '*.ts' ! -name '*.*.ts' -exec basename {} .ts \; | sort
}

# Like `run`, but without a locale, in a time zone far from UTC, and with a private TMPDIR.
on_plain_machine() {
  run "$1" env -u LANG -u LC_ALL TZ=Asia/Kolkata TMPDIR="$(mktemp -dp "$logs")" "${@:2}"
}

# run_interop FORM: runs three programs at a time, because they often wait for timers. It omits
# Kubernetes, and the programs that need clones of other repositories.
run_interop() {
  local names program templates
  names=$(programs interop/suites | grep -vxE 'kubernetes|dbproxy-suites|drivers|mosn')
  set_up
  # Maven runs one build at a time. After a failure here, the program builds again and reports it.
  for program in $names; do npm run interop -- "$program" "$1" --build &>/dev/null; done
  templates=$(mktemp -dp "$logs")
  od -An -N16 -tx1 /dev/urandom | tr -d ' \n' >"$templates/password"
  (
    export DATABASE_TEMPLATES=$templates
    for program in $names; do
      while (($(jobs -rp | wc -l) >= 3)); do wait -n; done
      run "interop $program" npm run interop -- "$program" "$1" &
    done
    wait
  )
}
