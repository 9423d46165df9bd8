/** The client of lockd, a distributed lock service with fencing tokens. */
module lockd {
  exports lockd;
}
