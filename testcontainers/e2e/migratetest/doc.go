// Package migratetest migrates real processes of likectl under load. It has only tests.
package migratetest
