package function

// Windows has no time zone database that package time can read, so the program brings its own.
import _ "time/tzdata"
