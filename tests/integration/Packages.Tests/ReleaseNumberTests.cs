using Membership.Links;
using Membership.Namespaces;
using Membership.Packages.Tests.Surface;
using Xunit;

namespace Membership.Packages.Tests;

/// <summary>Tests that the programs and packages take their version from the release number in Directory.Build.props.</summary>
public sealed class ReleaseNumberTests
{
    private static readonly string Root = ExecutablesUnderTest.RepositoryRoot;

    public static string Number { get; } = ExternalCommand.Run(Path.Combine(Root, "scripts/release-number.sh")).Trim();

    [Theory]
    [InlineData("mbr")]
    [InlineData("membershipd")]
    [InlineData("membership-keeper")]
    public void Program_prints_the_release_number(string program) =>
        Assert.Contains(Number, ProgramsUnderTest.RunAndGetOutput(Root, $"{program} --version").Split());

    [Fact]
    public void Link_handshake_announces_the_release_number()
    {
        var options = new LinkOptions { ClusterName = "test", Nodes = new([new NodeId(1)]), Self = new NodeId(1), Keys = [] };

        Assert.Equal(Number, options.ProductVersion);
    }

    [Theory]
    [InlineData("Directory.Build.targets")]
    [InlineData("clients/python/pyproject.toml")]
    [InlineData("clients/python/setup.py")]
    [InlineData("packaging/container/Containerfile")]
    [InlineData("packaging/debian/build.sh")]
    [InlineData("packaging/release.sh")]
    [InlineData("packaging/rpm/build.sh")]
    [InlineData("packaging/rpm/membership.spec")]
    public void Package_recipe_has_no_version_of_its_own(string file) =>
        Assert.DoesNotMatch("""(?i)\b(package_?)?version\s*[=:> ]\s*["']?\d+\.\d""", File.ReadAllText(Path.Combine(Root, file)));

    [Fact]
    public void Changelog_starts_with_this_release()
    {
        var heading = File.ReadLines(Path.Combine(Root, "CHANGELOG.md")).First(line => line.StartsWith("## ", StringComparison.Ordinal));

        Assert.Equal(Number, heading.Split(' ')[1]);
    }
}
