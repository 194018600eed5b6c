// Each test runs programs with deadlines of their own, and other projects measure real daemons at the same time: one after the other.
[assembly: CollectionBehavior(DisableTestParallelization = true)]
