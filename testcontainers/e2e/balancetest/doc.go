// Package balancetest runs likectl processes as a deployment does: three instances
// behind the load balancer of configs/deploy/haproxy.cfg, and behind the cache of
// configs/deploy/nginx.conf, both real and with those files; only addresses are
// replaced. Suites that take base URLs work through them unchanged.
package balancetest
