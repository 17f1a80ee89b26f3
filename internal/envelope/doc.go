// Package envelope encrypts payloads and the texts of failures. Package encryption is its public face.
//
// An envelope of version 1 has these parts:
//
//	bytes  part
//	4      history.EncryptedPrefix
//	1      the version, 1
//	1      the content: 0 for a payload, 1 for the texts of a failure
//	8      the ID of the key
//	16     a random salt
//	12     a random nonce
//	n      the content, encrypted with AES-256-GCM
//	16     the tag, which also covers the 30 bytes before the nonce
//
// The cluster keeps a blob while it sees its ID. So if the content names blobs, the version is 2, and their IDs stand
// before the nonce, behind their length in 4 bytes. The tag covers them, too.
//
// GCM with random nonces allows only 2^32 messages for one key. So each envelope has an AES key of its own, which
// HKDF-SHA256 derives from the user's key and the salt. Two envelopes collide only if salt and nonce both do.
//
// The ID of a key is derived from the key, too. So one ID cannot mean different keys on different nodes.
package envelope
