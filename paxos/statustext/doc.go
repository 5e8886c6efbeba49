// Package statustext prints the answers of package control for operators. It serves only this
// module.
package statustext
