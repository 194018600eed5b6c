using System.Security.Cryptography;

namespace Membership.Cli.Tests.Docs;

/// <summary>
/// The manual's example cluster <c>web</c>, on which sections of a page are run command by command. After each command, at most one
/// partition may be quorate, and a cluster that had quorum must still have it.
/// </summary>
internal sealed class ManualExampleCluster : IDisposable
{
    private readonly ILookup<string, DocumentCommand> _sections;
    private readonly List<string> _completedSections = [];
    private bool _hasQuorum;

    /// <summary>Installs the programs on the simulated hosts, without configuring them.</summary>
    public ManualExampleCluster(ILookup<string, DocumentCommand> sections, IReadOnlyList<string> machines)
    {
        _sections = sections;
        Hosts = new ManualExampleHosts(machines, "10.0.0.") { RunsMbrInProcess = true };
        foreach (var machine in machines)
            Hosts.InstallUnitAndPrograms(machine, machine == "witness" ? "membership-witness.service" : "membershipd.service");
    }

    /// <summary>The simulated hosts on which the cluster runs.</summary>
    public ManualExampleHosts Hosts { get; }

    /// <summary>The titles of the sections that have been run.</summary>
    public IReadOnlyList<string> CompletedSections => _completedSections;

    /// <summary>Writes the same configuration and key to the given hosts, and lists them as the initial nodes.</summary>
    /// <remarks>
    /// The timing is <c>lan</c> because several clusters share one busy host. Shorter timeouts would mistake its stalls for node failures.
    /// </remarks>
    public void ConfigureHosts(IReadOnlyList<string> machines, string quorum)
    {
        var nodes = machines.Select(
            static (name, index) => $$"""  - { name: {{name}}, id: {{index + 1}}, links: ["10.0.0.{{index + 1}}:5405"] }""");
        var text = $"cluster: web\nkey_file: web.key\ntiming: lan\nquorum: {quorum}\nnodes:\n{string.Join('\n', nodes)}\n";
        var key = $"1 active {Convert.ToBase64String(RandomNumberGenerator.GetBytes(32))}\n";
        foreach (var machine in machines)
        {
            Hosts.WriteHostFile(machine, "/etc/membership/membership.yaml", text);
            Hosts.WriteHostFile(machine, "/etc/membership/web.key", key);
        }
    }

    /// <summary>Runs a command that is not part of the manual and expects exit code 0.</summary>
    public Task RunCommandAsync(string machine, string text) => Hosts.RunAsync(new DocumentCommand(0, [machine], text, [0]));

    /// <summary>Runs all commands of a section and checks quorum after each one.</summary>
    public async Task RunSectionAsync(string title)
    {
        Assert.True(_sections.Contains(title), $"the page has no section {title} with commands");
        await RunCheckedAsync(_sections[title]);
        _completedSections.Add(title);
    }

    /// <summary>Runs commands that must end with quorum, and checks quorum after each one.</summary>
    public async Task RunCheckedAsync(IEnumerable<DocumentCommand> commands)
    {
        foreach (var command in commands)
        {
            await Hosts.RunAsync(command);
            _hasQuorum = await SplitBrainCheck.AssertAtMostOneQuorateAsync(Hosts, requireQuorum: _hasQuorum);
        }
        Assert.True(_hasQuorum, "no partition has quorum after the commands");
    }

    /// <summary>
    /// Simulates a sudden power loss of hosts, by default with the loss of their state directories. The programs stay installed.
    /// </summary>
    public void CrashHosts(IReadOnlyList<string> machines, bool loseState = true)
    {
        foreach (var machine in machines) Hosts.CrashHost(machine, loseState);
        _hasQuorum = false;
    }

    public void Dispose() => Hosts.Dispose();
}
