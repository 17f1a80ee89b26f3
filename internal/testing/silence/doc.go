// Package silence tests a client of object storage on connections that fall silent, in simulated time.
package silence
