package oidc

import (
	"context"
	"errors"
	"fmt"
	"net/url"

	"golang.org/x/oauth2"
	"golang.org/x/oauth2/clientcredentials"
)

// ErrNoIDToken says that a provider has answered without the only token that nodes can check.
var ErrNoIDToken = errors.New("the provider sent no ID token")

// IDTokenOf returns the ID token in an answer of the provider, unchecked; empty if it has none.
func IDTokenOf(got *oauth2.Token) string {
	id, _ := got.Extra("id_token").(string)
	return id
}

// Renew redeems a refresh token, with the HTTP client in ctx. The token may work only once, so the caller must keep
// next in its place, also after an error.
//
// A provider may leave the ID token out, unless the request names the scopes. Only then Renew names them, because other
// providers refuse a scope that they have ignored at the sign-in.
func Renew(ctx context.Context, config *oauth2.Config, refresh string) (got *oauth2.Token, next string, err error) {
	if got, err = config.TokenSource(ctx, &oauth2.Token{RefreshToken: refresh}).Token(); err != nil {
		return nil, refresh, err
	}
	if refresh = got.RefreshToken; IDTokenOf(got) != "" {
		return got, refresh, nil
	}
	scoped := clientcredentials.Config{ // only this type can send scopes with another grant
		ClientID: config.ClientID, ClientSecret: config.ClientSecret, Scopes: config.Scopes,
		TokenURL: config.Endpoint.TokenURL, AuthStyle: config.Endpoint.AuthStyle,
		EndpointParams: url.Values{"grant_type": {"refresh_token"}, "refresh_token": {refresh}},
	}
	switch got, err = scoped.Token(ctx); {
	case err != nil:
		return nil, refresh, fmt.Errorf("%w, and a request for one has failed: %w", ErrNoIDToken, err)
	case IDTokenOf(got) == "":
		return nil, got.RefreshToken, ErrNoIDToken
	}
	return got, got.RefreshToken, nil
}
