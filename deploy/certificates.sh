#!/bin/sh
# Manages a certificate authority (CA) and its certificates. Requires OpenSSL 3.
# Usage: sh deploy/certificates.sh FOLDER COMMAND
#
#   nodes HOST...            Issue node/tls.crt. In a new folder, create the CA first.
#   service NAME [HOST...]   Issue services/NAME.crt.
#   add-authority            Create the next CA, and add it to node/ca.crt.
#   switch-authority         Sign new certificates with the next CA.
#   drop-authority           Remove all CAs except the signing one from node/ca.crt.
#
# ca.key is the key of the first certificate in node/ca.crt.
set -eu
: "${2:?pass a folder and a command; the commands are listed at the top of this script}"
folder=$1 command=$2
shift 2

refuse() {
  echo "$folder: $*. Nothing was changed." >&2
  exit 1
}

# make_pair KEY CERTIFICATE OPTION...
# Replaces each file atomically, because a running process may read it.
make_pair() {
  key=$1 certificate=$2
  shift 2
  output=$(openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes \
    -keyout "$key.new" -out "$certificate.new" "$@" 2>&1) || {
    rm -f "$key.new" "$certificate.new"
    refuse "$output"
  }
  case $key in */*) chmod 644 "$key.new" ;; esac
  mv "$key.new" "$key"
  mv "$certificate.new" "$certificate"
}

# Each CA gets a unique name, so that clients can distinguish two trusted CAs.
make_authority() {
  make_pair "$1" "$2" -days 3650 -subj "/CN=settee-ca-$(openssl rand -hex 4)" \
    -addext basicConstraints=critical,CA:TRUE -addext keyUsage=critical,keyCertSign,cRLSign
}

check_authority() {
  [ -f node/ca.crt ] || refuse 'node/ca.crt is missing; copy it back from a node'
  [ -f ca.key ] || refuse 'ca.key is missing, and a new authority would lock every service out.' \
    'Run this in the folder that has ca.key. If the key is lost, change the authority as' \
    'docs/reference/security/tls.md describes'
  [ "$(openssl pkey -in ca.key -pubout)" = "$(openssl x509 -in node/ca.crt -noout -pubkey)" ] ||
    refuse 'ca.key is not the key of the first certificate in node/ca.crt'
}

# issue PATH NAME HOST...
# Every certificate also has the name "member", which callers expect when they connect by IP address.
issue() {
  path=$1 name=$2 names=DNS:member
  shift 2
  for host; do
    case $host in
      *:*) names=$names,IP:$host ;;
      *[!0-9.]*) names=$names,DNS:$host ;;
      *) names=$names,IP:$host ;;
    esac
  done
  make_pair "$path.key" "$path.crt" -days 90 -subj "/CN=$name" -CA node/ca.crt -CAkey ca.key \
    -addext basicConstraints=critical,CA:FALSE -addext keyUsage=critical,digitalSignature \
    -addext extendedKeyUsage=serverAuth,clientAuth -addext "subjectAltName=$names"
  openssl x509 -in node/ca.crt -noout -text | grep -q 'Key Usage' ||
    echo 'Strict clients reject this authority, because it has no key usage extension.' \
      'To change it, see docs/reference/security/tls.md.' >&2
}

# The mode of the folder keeps other users out. Its files are world-readable, because containers run
# with other user ids.
umask 022
if [ "$command" = nodes ]; then
  : "${1:?pass the host names of the nodes}"
  mkdir -p "$folder/node"
  chmod 700 "$folder"
fi
cd "$folder"

case $command in
  nodes)
    [ -e ca.key ] || [ -e node/ca.crt ] || [ -e node/tls.crt ] || [ -e secrets.env ] ||
      make_authority ca.key node/ca.crt
    check_authority
    issue node/tls settee "$@" localhost 127.0.0.1
    ;;
  service)
    : "${1:?pass the name of the service}"
    check_authority
    mkdir -p services
    issue "services/$1" "$1" "$@"
    ;;
  add-authority)
    [ -f node/ca.crt ] || refuse 'node/ca.crt is missing; copy it back from a node'
    [ ! -e next-ca.key ] || refuse 'the next authority already exists; continue with switch-authority'
    make_authority next-ca.key next-ca.crt
    cp node/ca.crt former-ca.crt
    cat former-ca.crt next-ca.crt > node/ca.crt.new
    mv node/ca.crt.new node/ca.crt
    ;;
  switch-authority)
    [ -f next-ca.key ] || refuse 'there is no next authority; run add-authority first'
    cat next-ca.crt former-ca.crt > node/ca.crt.new
    mv node/ca.crt.new node/ca.crt
    mv next-ca.key ca.key
    rm next-ca.crt former-ca.crt
    ;;
  drop-authority)
    [ ! -e next-ca.key ] || refuse 'the next authority does not sign yet; run switch-authority first'
    check_authority
    signer=$(openssl x509 -in node/ca.crt -noout -subject_hash)
    for certificate in node/tls.crt services/*.crt; do
      [ ! -f "$certificate" ] || [ "$(openssl x509 -in "$certificate" -noout -issuer_hash)" = "$signer" ] ||
        refuse "$certificate was issued by a former authority; issue it again, or delete it"
    done
    openssl x509 -in node/ca.crt -out node/ca.crt.new
    mv node/ca.crt.new node/ca.crt
    ;;
  *) refuse "unknown command \"$command\"; the commands are listed at the top of this script" ;;
esac
