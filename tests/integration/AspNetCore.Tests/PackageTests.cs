using System.Reflection;
using Xunit;

namespace Membership.AspNetCore.Tests;

/// <summary>Checks properties of the package's assembly as a whole.</summary>
public class PackageTests
{
    [Fact]
    public void Assembly_is_marked_as_trimmable() =>
        Assert.Contains(
            Assembly.Load("Membership.AspNetCore").GetCustomAttributes<AssemblyMetadataAttribute>(),
            static mark => mark is { Key: "IsTrimmable", Value: "True" });
}
