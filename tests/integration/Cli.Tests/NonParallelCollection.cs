namespace Membership.Cli.Tests;

/// <summary>
/// Test classes that must not run in parallel with others. They assert on wait times, which hold only on an otherwise idle host.
/// </summary>
[CollectionDefinition(Name, DisableParallelization = true)]
public sealed class NonParallelCollection
{
    /// <summary>The name of the xunit collection.</summary>
    public const string Name = "alone";
}
