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
//	AZURE_STORAGE_SERVICE_ENDPOINT     replaces https://ACCOUNT.blob.core.windows.net
//
// Entra ID tries a service principal, a workload identity, a managed identity, and then tools such as az.
// AZURE_TOKEN_CREDENTIALS allows only one of these kinds, and AZURE_CLIENT_ID selects a managed identity.
//
// Only programs that import this package link Azure's SDK.
package azure
