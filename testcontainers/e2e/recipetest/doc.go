// Package recipetest checks the recipes for a new table and a new field of an item in CONTRIBUTING.md. Its tables are
// declared for the whole process, so they have a test binary of their own.
package recipetest
