// Package httpfiles serves files over HTTP: those of a folder ([Dir], for http_dir), and those that
// are part of the program ([Bundle], for the web console). It starts no goroutine and keeps no file
// open.
//
// A Dir does not list the content of folders. It does not serve files and folders whose name begins
// with a dot, nor symbolic links that lead out of the folder.
package httpfiles
