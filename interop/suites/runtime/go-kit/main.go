// Encrypts or decrypts standard input with Dapr's own implementation of its format.
//
//	go-kit encrypt FOLDER KEY ALGORITHM CIPHER
//	go-kit decrypt FOLDER
package main

import (
	"io"
	"log"
	"os"
	"path/filepath"

	"github.com/dapr/kit/crypto"
	enc "github.com/dapr/kit/schemes/enc/v1"
	"github.com/lestrrat-go/jwx/v2/jwk"
)

func must[Value any](value Value, err error) Value {
	if err != nil {
		log.Fatal(err)
	}
	return value
}

func readKey(name string) jwk.Key {
	return must(crypto.ParseKey(must(os.ReadFile(filepath.Join(os.Args[2], name))), ""))
}

func wrap(fileKey []byte, algorithm, name string, nonce []byte) ([]byte, []byte, error) {
	return crypto.Encrypt(fileKey, algorithm, readKey(name), nonce, nil)
}

func unwrap(wrapped []byte, algorithm, name string, nonce, tag []byte) ([]byte, error) {
	return crypto.Decrypt(wrapped, algorithm, readKey(name), nonce, tag, nil)
}

func main() {
	var output io.Reader
	if os.Args[1] == "encrypt" {
		cipher := enc.Cipher(os.Args[5])
		output = must(enc.Encrypt(os.Stdin, enc.EncryptOptions{
			WrapKeyFn: wrap,
			KeyName:   os.Args[3],
			Algorithm: enc.KeyAlgorithm(os.Args[4]),
			Cipher:    &cipher,
		}))
	} else {
		output = must(enc.Decrypt(os.Stdin, enc.DecryptOptions{UnwrapKeyFn: unwrap}))
	}
	must(io.Copy(os.Stdout, output))
}
