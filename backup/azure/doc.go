// Package azure keeps backups and archives in Azure Blob Storage.
//
//	store, err := azure.Open("azblob://my-container/reprise")
//	report, err := backup.Create(ctx, c, store, backup.Options{EncryptTo: keys})
//
// It reads its settings from the environment:
//
//	AZURE_STORAGE_CONNECTION_STRING    the account and its secret; or else:
//	AZURE_STORAGE_ACCOUNT              the name of the account
//	AZURE_STORAGE_KEY                  its key; or
//	AZURE_STORAGE_SAS_TOKEN            a shared access signature; without both, Microsoft Entra ID
//
// docs/reference/backups.md has all of them. Only programs that import this package link Azure's SDK.
package azure
