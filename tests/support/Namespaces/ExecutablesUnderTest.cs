using System.Reflection;

namespace Membership.Namespaces;

/// <summary>
/// Locates the executables under test, which are the ones that <c>./membershipd</c> and <c>./mbr</c> run. Rebuilds them if the sources are
/// newer.
/// </summary>
public static class ExecutablesUnderTest
{
    /// <summary>The root of the repository in which this assembly was built.</summary>
    public static string RepositoryRoot { get; } = typeof(ExecutablesUnderTest).Assembly.GetCustomAttributes<AssemblyMetadataAttribute>()
        .Single(attribute => attribute.Key == nameof(RepositoryRoot)).Value
        ?? throw new InvalidOperationException("the build did not record the repository root");

    private static readonly Lazy<string> Build = new(() =>
    {
        var code = ExternalCommand.Execute(Path.Combine(RepositoryRoot, "scripts", "launch.sh"), TimeSpan.FromMinutes(10), "--build-only");
        if (code.Code != 0) throw new CommandFailedException($"cannot build the daemon: {code.Error}");
        return Path.Combine(RepositoryRoot, ".build", "current");
    });

    /// <summary>The path of <c>membershipd</c>. The environment variable MEMBERSHIPD overrides it.</summary>
    public static string DaemonPath =>
        Environment.GetEnvironmentVariable("MEMBERSHIPD") ?? Path.Combine(Build.Value, "membershipd", "membershipd");

    /// <summary>The path of <c>mbr</c>. The environment variable MBR overrides it.</summary>
    public static string CliPath => Environment.GetEnvironmentVariable("MBR") ?? Path.Combine(Build.Value, "mbr", "mbr");

    /// <summary>
    /// The path of <c>membership-corosync</c> in the output of <c>dotnet build src/Corosync -c Release</c>. The environment variable
    /// MEMBERSHIP_COROSYNC overrides it.
    /// </summary>
    public static string CorosyncBridgePath =>
        Environment.GetEnvironmentVariable("MEMBERSHIP_COROSYNC")
        ?? Path.Combine(RepositoryRoot, "src/Corosync/bin/Release/net10.0/membership-corosync");

    /// <summary>The directory of the .NET runtime, for programs that start without a login environment.</summary>
    public static string? DotnetRoot
    {
        get
        {
            if (Environment.GetEnvironmentVariable("DOTNET_ROOT") is { Length: > 0 } root) return root;
            if (ExternalCommand.FindExecutable("dotnet") is not { } dotnet) return null;
            var target = File.ResolveLinkTarget(dotnet, returnFinalTarget: true)?.FullName ?? dotnet;
            return Path.GetDirectoryName(target);
        }
    }
}
