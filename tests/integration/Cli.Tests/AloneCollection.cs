namespace Membership.Cli.Tests;

/// <summary>Classes that run beside no other: they promise how long users wait, which holds where a machine is not busy with something else.</summary>
[CollectionDefinition(Name, DisableParallelization = true)]
public sealed class AloneCollection
{
    /// <summary>Of the collection.</summary>
    public const string Name = "alone";
}
