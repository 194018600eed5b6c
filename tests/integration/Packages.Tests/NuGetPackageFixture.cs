using Membership.Namespaces;

namespace Membership.Packages.Tests;

/// <summary>
/// Packs the current build into NuGet packages, and provides an empty folder outside the repository in which tests install them as a user
/// would.
/// </summary>
public sealed class NuGetPackageFixture : IDisposable
{
    private static readonly TimeSpan CommandTimeout = TimeSpan.FromMinutes(3);

    private readonly string _packages;

    /// <summary>Packs the packages, and a second client package with an older version number.</summary>
    public NuGetPackageFixture()
    {
        Path = Directory.CreateTempSubdirectory("membership-packages-").FullName;
        _packages = System.IO.Path.Combine(Path, "packages");
        WriteOfflineNuGetConfig();
        Pack("Client", "-p:PackageVersion=" + OldVersion);
        Pack("Client");
        Pack("Testing");
        Pack("DistributedLock");
        Pack("AspNetCore");
        Version = System.IO.Path.GetFileNameWithoutExtension(
            Directory.GetFiles(_packages, "Membership.Testing.*").Single())["Membership.Testing.".Length..];
    }

    /// <summary>The version number of the client package that stands in for an older release.</summary>
    public const string OldVersion = "0.1.1";

    /// <summary>The folder that contains <c>nuget.config</c> and one subfolder for each test project.</summary>
    public string Path { get; }

    /// <summary>The current version of the packages.</summary>
    public string Version { get; }

    /// <summary>Returns the path of the current .nupkg file for the given package name.</summary>
    public string GetPackagePath(string name) => System.IO.Path.Combine(_packages, $"{name}.{Version}.nupkg");

    /// <summary>Creates a console project with one source file and returns its folder.</summary>
    public string CreateProject(string name, string source)
    {
        var folder = Directory.CreateDirectory(System.IO.Path.Combine(Path, name)).FullName;
        System.IO.File.WriteAllText(System.IO.Path.Combine(folder, $"{name}.csproj"), """
            <Project Sdk="Microsoft.NET.Sdk">
              <PropertyGroup>
                <OutputType>Exe</OutputType>
                <TargetFramework>net10.0</TargetFramework>
                <ImplicitUsings>enable</ImplicitUsings>
                <Nullable>enable</Nullable>
              </PropertyGroup>
            </Project>
            """);
        System.IO.File.WriteAllText(System.IO.Path.Combine(folder, "Program.cs"), source);
        return folder;
    }

    /// <summary>Runs a <c>dotnet</c> command in a folder and returns its standard output.</summary>
    /// <exception cref="CommandFailedException">The command failed. The message contains its output.</exception>
    public string RunDotnet(string folder, params string[] arguments)
    {
        string[] environment =
        [
            $"NUGET_PACKAGES={System.IO.Path.Combine(Path, "unpacked")}", "MSBUILDDISABLENODEREUSE=1", "UseSharedCompilation=false",
            "DOTNET_CLI_USE_MSBUILD_SERVER=0",
        ];
        var (code, output, error) = ExternalCommand.Execute("env", CommandTimeout, ["-C", folder, .. environment, "dotnet", .. arguments]);
        if (code != 0) throw new CommandFailedException($"dotnet {string.Join(' ', arguments)}: exit {code}:\n{output}{error}");
        return output;
    }

    /// <inheritdoc/>
    public void Dispose() => Directory.Delete(Path, recursive: true);

    private void Pack(string project, params string[] more) =>
        RunDotnet(
            Path,
            [
                "pack", System.IO.Path.Combine(ExecutablesUnderTest.RepositoryRoot, "src", project), "--no-build",
                "-c", ExecutablesUnderTest.Configuration, "-o", _packages, .. more,
            ]);

    // Restores Membership packages from the folder just packed, and their dependencies from this build's package cache. No registry is
    // contacted.
    private void WriteOfflineNuGetConfig()
    {
        var packageCache = Environment.GetEnvironmentVariable("NUGET_PACKAGES") is { Length: > 0 } configured
            ? configured
            : System.IO.Path.Combine(Environment.GetFolderPath(Environment.SpecialFolder.UserProfile), ".nuget", "packages");
        Directory.CreateDirectory(_packages);
        System.IO.File.WriteAllText(System.IO.Path.Combine(Path, "nuget.config"), $"""
            <configuration>
              <fallbackPackageFolders><clear /></fallbackPackageFolders>
              <packageSources>
                <clear />
                <add key="built" value="{packageCache}" />
                <add key="made" value="{_packages}" />
              </packageSources>
              <packageSourceMapping>
                <clear />
                <packageSource key="built"><package pattern="*" /></packageSource>
                <packageSource key="made"><package pattern="Membership.*" /></packageSource>
              </packageSourceMapping>
            </configuration>
            """);
    }
}
