using System.Reflection;

namespace Membership.Namespaces;

/// <summary>
/// Locates the executables under test. The slow tiers and the benchmarks use the precompiled ones behind <c>./membershipd</c> and
/// <c>./mbr</c>, which are rebuilt if the sources are newer. The quick tier uses only <see cref="GetProjectOutput"/>.
/// </summary>
public static class ExecutablesUnderTest
{
    /// <summary>The root of the repository in which this assembly was built.</summary>
    public static string RepositoryRoot { get; } = typeof(ExecutablesUnderTest).Assembly.GetCustomAttributes<AssemblyMetadataAttribute>()
        .Single(attribute => attribute.Key == nameof(RepositoryRoot)).Value
        ?? throw new InvalidOperationException("the build did not record the repository root");

    /// <summary>The build configuration of the tests, such as Release.</summary>
    public static string Configuration { get; } =
        typeof(ExecutablesUnderTest).Assembly.GetCustomAttributes<AssemblyConfigurationAttribute>().Single().Configuration;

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

    /// <summary>The path of <c>membership-corosync</c>. The environment variable MEMBERSHIP_COROSYNC overrides it.</summary>
    public static string CorosyncBridgePath =>
        Environment.GetEnvironmentVariable("MEMBERSHIP_COROSYNC") ?? GetProjectOutput("Programs/CorosyncBridge", "membership-corosync");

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

    /// <summary>Returns the path of a program from the same build as the tests. The test project must reference its project.</summary>
    public static string GetProjectOutput(string project, string program) =>
        Path.Combine(RepositoryRoot, "src", project, "bin", Configuration, "net10.0", program);
}
