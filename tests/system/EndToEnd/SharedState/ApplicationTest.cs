using Membership.Namespaces;
using Xunit.Abstractions;

namespace Membership.EndToEnd.SharedState;

/// <summary>The base class for tests that run applications on three nodes and on a remote host.</summary>
public abstract class ApplicationTest(ITestOutputHelper output) : ClusterTest(output)
{
    /// <summary>Only a failing test waits that long for a view or an exit, even with two clusters on one host.</summary>
    internal static readonly TimeSpan Deadline = TimeSpan.FromSeconds(60);

    private readonly List<ApplicationProcess> _applications = [];

    private protected IReadOnlyList<ApplicationProcess> Applications => _applications;

    private protected static int RemoteHost => VirtualNetwork.FirstExternalHost;

    private protected async Task StartClusterAsync()
    {
        Prepare(new NamespaceClusterOptions
        {
            ExternalHostCount = 1,
            ExtraConfiguration = "api: { tcp: \"10.98.0.0/24:7801\", roles: { app: [\"cert:app\"] } }\n",
        });
        foreach (var action in new[] { "init", "issue app", "issue node --node --san 10.98.0.1 --san 10.98.0.2 --san 10.98.0.3" })
            ExternalCommand.Run(ExecutablesUnderTest.CliPath, ["ca", .. action.Split(' '), "--dir", $"{Cluster.Folder}/tls"]);
        foreach (var node in Cluster.Nodes) node.Start();
        await Cluster.WaitForViewAsync(Deadline);
    }

    /// <summary>Starts one more application on each of the hosts at once, and waits until all are ready.</summary>
    private protected Task StartApplicationsAsync(int[] hosts, string program, params string[] arguments)
    {
        foreach (var host in hosts) _applications.Add(new ApplicationProcess(Cluster, host, program, arguments));
        return WaitUntilAllAreReadyAsync();
    }

    private protected Task WaitUntilAllAreReadyAsync() =>
        Task.WhenAll(_applications.Select(static application => application.WaitUntilReadyAsync()));

    /// <summary>Writes a line to the test's output, and to the file MEMBERSHIP_PROGRESS, which can be read while the test runs.</summary>
    private protected void Report(string line)
    {
        Output.WriteLine($"{DateTime.UtcNow:HH:mm:ss.fff} {line}");
        if (Environment.GetEnvironmentVariable("MEMBERSHIP_PROGRESS") is { Length: > 0 } path) File.AppendAllLines(path, [line]);
    }

    protected override void BeforeClusterDisposal()
    {
        foreach (var application in _applications) Output.WriteLine(application.Log);
        Parallel.ForEach(_applications, static application => application.Dispose());
    }
}
