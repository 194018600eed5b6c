using Xunit;

// The tests with real daemons mostly wait for leases, so more of them run at once than a small host has cores.
[assembly: CollectionBehavior(MaxParallelThreads = 4)]
