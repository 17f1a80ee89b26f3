// Package s3 keeps backups in storage that speaks the protocol of Amazon S3.
//
//	store, err := s3.Open("s3://my-bucket/reprise")
//	report, err := backup.Create(ctx, c, store, backup.Options{EncryptTo: keys})
//
// It reads its settings from the environment variables that other programs use, too:
//
//	AWS_ACCESS_KEY_ID, AWS_SECRET_ACCESS_KEY    who you are; without them, the file
//	                                            ~/.aws/credentials or the role of the machine
//	AWS_ENDPOINT_URL                            storage that is not Amazon's
//	AWS_S3_ADDRESSING_STYLE                     "virtual" puts the bucket into the host name
//	AWS_REGION                                  if the storage does not say it
//
// AWS_ENDPOINT_URL_S3, AWS_PROFILE and Amazon's variables for roles work as in Amazon's tools. With
// AWS_EC2_METADATA_DISABLED=true, it does not ask the metadata service for the role of the machine.
package s3
