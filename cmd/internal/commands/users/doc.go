// Package users has the commands for single users and items: item, user, retract, erase, purge, merge-users,
// merge-items and key.
//
// A merge of users is an erasure that gives the erased user's likes to another user.
package users
