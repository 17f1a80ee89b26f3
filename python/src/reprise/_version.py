"""The release of this package. The host must have the same one."""

VERSION = "0.7.0"
