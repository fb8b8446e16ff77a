# Only pnpm reads this file. No dependency of this project needs its install script.
strictDepBuilds: false
