using Xunit;

// The tests measure time and share two cores, so they run one at a time.
[assembly: CollectionBehavior(DisableTestParallelization = true)]
[assembly: AssemblyTrait("Depth", "daemons")]
