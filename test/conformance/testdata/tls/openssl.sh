#!/usr/bin/env bash
# Writes the keys, certificates and stores of the TLS matrix that openssl makes into the current directory.
set -euo pipefail
pw=pass:secret1
hosts=subjectAltName=DNS:localhost,IP:127.0.0.1
authority=basicConstraints=critical,CA:true

# issue NAME ISSUER COMMON_NAME EXTENSIONS [options of openssl x509] signs NAME.key, which is a copy of node.key unless
# it exists. NAME.pem has the key and the certificate.
issue() {
  local name=$1 issuer=$2 common=$3 extensions=$4
  shift 4
  [ -f "$name.key" ] || cp node.key "$name.key"
  [ -z "$extensions" ] || { printf '%b\n' "$extensions" >ext && set -- "$@" -extfile ext; }
  if [ "$issuer" = itself ]; then
    set -- "$@" -key "$name.key"
  else
    openssl pkey -in "$name.key" -pubout -out public
    set -- "$@" -CA "$issuer.crt" -CAkey "$issuer.key" -force_pubkey public
  fi
  openssl x509 -new -subj "/CN=$common" -days 30 -out "$name.crt" "$@"
  cat "$name.key" "$name.crt" >"$name.pem"
}
key() { openssl genpkey -quiet -out "$1.key" -algorithm "${@:2}"; }

for name in ca other old-ca middle narrow node; do key $name EC -pkeyopt ec_paramgen_curve:P-256; done
key rsa RSA
key pss RSA-PSS
key p384 EC -pkeyopt ec_paramgen_curve:P-384
key ed25519 ED25519
key ed448 ED448
cp rsa.key rsa-ca.key

issue ca itself authority $authority
issue other itself other $authority
issue rsa-ca itself "authority with RSA" $authority
issue old-ca itself "authority of version 1" ""
issue middle ca middle $authority
issue narrow ca narrow "$authority\nnameConstraints=permitted;DNS:shop.test"
for name in node rsa pss p384 ed25519 ed448; do issue $name ca node $hosts; done
issue deep middle node $hosts
issue self itself node $hosts
issue common ca localhost ""
issue common-and-address ca localhost subjectAltName=IP:127.0.0.1
issue common-and-name ca localhost subjectAltName=DNS:elsewhere.test
issue common-outside narrow localhost keyUsage=digitalSignature
issue wildcard ca node 'subjectAltName=DNS:kafka-*.shop.test'
issue version1 old-ca localhost ""
issue negative ca node $hosts -set_serial -5
issue sha1 ca node $hosts -sha1
issue pss-signed rsa-ca node $hosts -sigopt rsa_padding_mode:pss -sigopt rsa_pss_saltlen:digest
issue pss-long-salt rsa-ca node $hosts -sigopt rsa_padding_mode:pss -sigopt rsa_pss_saltlen:max
issue of-a-node node node $hosts

cat deep.pem middle.crt ca.crt >chain.pem
cat ca.crt middle.crt deep.crt deep.key >reversed.pem
cat deep.pem ca.crt middle.crt >shuffled.pem
cat common-outside.pem narrow.crt >outside.pem
cat of-a-node.pem node.crt >forged.pem
cat node.pem other.key >two-keys.pem
cat other.crt negative.crt ca.crt >bundle.pem
sed 's/$/\r/' node.pem >crlf.pem
openssl x509 -in ca.crt -addtrust serverAuth -addtrust clientAuth -out ca-trusted.pem
openssl x509 -in ca.crt -addreject serverAuth -out ca-rejected.pem

# form NAME OF COMMAND... writes the key OF.key in another form, with its certificate.
form() { openssl "${@:3}" -in "$2.key" | cat - "$2.crt" >"$1.pem"; }
old=(-provider default -provider legacy)
form pkcs1 rsa pkey -traditional
form sec1 node pkey -traditional
form pkcs1-aes rsa pkey -traditional -aes256 -passout $pw
form sec1-des3 node pkey -traditional -des3 -passout $pw
form pkcs8-aes node pkcs8 -topk8 -passout $pw
form pkcs8-scrypt node pkcs8 -topk8 -scrypt -passout $pw
form pkcs8-camellia node pkcs8 -topk8 -v2 camellia256 -passout $pw
for scheme in SHA1-3DES SHA1-2DES SHA1-RC2-128 SHA1-RC4-128 SHA1-RC4-40 SHA1-DES MD5-DES; do
  form "pkcs8-$scheme" node pkcs8 -topk8 -v1 "PBE-$scheme" -passout $pw "${old[@]}"
done

p12() { openssl pkcs12 -export -out "$1.p12" -in node.pem -passout $pw "${@:2}"; }
p12 modern -name node
p12 legacy -legacy -certfile ca.crt
p12 no-mac -nomac
p12 plain -keypbe NONE -certpbe NONE
p12 sha512 -macalg sha512 -keypbe aes-128-cbc -certpbe des-ede3-cbc -nomaciter
p12 shuffled -in shuffled.pem -certfile other.crt
p12 empty -passout pass:
p12 empty-legacy -passout pass: -legacy
p12 umlaut -passout pass:geheim-ä
p12 umlaut-legacy -passout pass:geheim-ä -legacy
p12 rsa -in rsa.pem -name rsa
for name in self pss ed448; do p12 $name -in $name.pem; done
p12 with-ca -certfile ca.crt
p12 unmarked -in ca.crt -nokeys
openssl pkcs12 -in modern.p12 -passin $pw -nodes -out attributes.pem
