using System.Text.Json;
using Xunit;

namespace Membership.Repo.Tests;

/// <summary>Checks that the third-party notices list every NuGet package that is linked into the shipped programs.</summary>
public class LicenseTests
{
    private const string Notices = "packaging/THIRD-PARTY-NOTICES.txt";
    private const string PackageLabel = "Package:";

    /// <summary>The trimmer runs only at build time and is not part of any program.</summary>
    private const string Trimmer = "Microsoft.NET.ILLink.Tasks";

    private static readonly string[] ShippedProjects =
        ["Programs/Daemon", "Programs/Cli", "Programs/PageServer", "Programs/CorosyncBridge", "Failover/Keeper"];

    [Fact]
    public void Every_shipped_package_is_listed_in_the_third_party_notices()
    {
        var listed = Repository.ReadLines(Notices)
            .Select(line => line.Trim())
            .Where(line => line.StartsWith(PackageLabel, StringComparison.Ordinal))
            .Select(line => line[PackageLabel.Length..].Trim());
        var shipped = ShippedProjects.SelectMany(project => ReadLockedPackages(project)).Where(package => package != Trimmer).ToList();
        var missing = shipped.Except(listed).ToList();

        Assert.NotEmpty(shipped);
        Assert.True(missing.Count == 0, $"Add these packages to {Notices} and packaging/debian/copyright: {string.Join(", ", missing)}");
    }

    /// <summary>Returns the direct and transitive NuGet packages in the lock file of a project under src.</summary>
    private static List<string> ReadLockedPackages(string project)
    {
        using var lockFile = JsonDocument.Parse(Repository.Read($"src/{project}/packages.lock.json"));
        return lockFile.RootElement.GetProperty("dependencies").EnumerateObject()
            .SelectMany(framework => framework.Value.EnumerateObject())
            .Where(package => package.Value.GetProperty("type").GetString() != "Project")
            .Select(package => package.Name)
            .ToList();
    }
}
