// Package greedy runs the built broker with a greedy user, who does random things at the largest
// sizes on every path, beside a quiet one who must not notice. Its tests have the build tag e2e,
// need Linux, and run only with the flag -greed: `make greedy`.
package greedy
