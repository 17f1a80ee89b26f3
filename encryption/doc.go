// Package encryption has a codec that encrypts payloads before Reprise stores or sends them.
//
// "reprise payload-key create payload.key" makes a key file. Give the codec to all nodes and clients:
//
//	codec, err := encryption.FromFile("payload.key", encryption.WithErrors())
//	registry := reprise.NewRegistry(reprise.WithCodec(codec))
//	c, err := client.Dial(addresses, client.WithCodec(codec))
//
// A key file has one key a line, 32 bytes in base64. One key encrypts, and all decrypt:
//
//	encrypt KEY
//	decrypt KEY # a comment
//
// With the line "encrypt nothing", the codec only decrypts. It always decodes payloads that are not encrypted.
// Work whose key a node lacks waits for a node that has it.
//
// The cipher is AES-256-GCM. Each payload has a key of its own, derived with HKDF-SHA256, so there is no practical
// limit on the payloads for one key. IDs, names and tags are not encrypted; see docs/deploy/security.md.
package encryption
