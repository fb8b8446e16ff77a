#!/bin/sh
# sh deploy/secrets.sh FOLDER NAME...   with the names by which the nodes are called; needs OpenSSL 3.
# Makes an authority, a certificate for the nodes, and their secrets; SETTEE_JOURNAL names a database
# of your own. Run again, it renews the certificate and keeps all else.
set -eu
: "${2:?name a folder, and the hosts of the nodes}"
# The folder keeps others out. The files in it are for users of containers, whose ids are not yours.
umask 022
mkdir -p "$1/node"
chmod 700 "$1"
cd "$1"
shift

new='openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes'
[ -f ca.key ] || $new -days 3650 -subj /CN=settee-ca -keyout ca.key -out node/ca.crt
$new -days 90 -subj /CN=settee -keyout node/tls.key -out node/tls.crt -CA node/ca.crt -CAkey ca.key \
  -addext basicConstraints=CA:FALSE \
  -addext "subjectAltName=$(printf 'DNS:%s,' "$@")DNS:localhost,IP:127.0.0.1"
chmod 644 node/tls.key

[ ! -f secrets.env ] || exit 0
openssl rand -hex 16 > node/admin-password
if [ -z "${SETTEE_JOURNAL:-}" ]; then
  openssl rand -hex 16 > postgres-password
  SETTEE_JOURNAL="postgres://settee:$(cat postgres-password)@postgres/settee"
fi
umask 077
cat > secrets.env <<END
SETTEE_JOURNAL=$SETTEE_JOURNAL
SETTEE_TOKEN=$(openssl rand -hex 32)
SETTEE_CONFIG_KEY=$(openssl rand -hex 32)
END
