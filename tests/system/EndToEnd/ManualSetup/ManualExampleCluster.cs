using System.Security.Cryptography;
using Membership.Manual;
using Xunit;

namespace Membership.EndToEnd.ManualSetup;

/// <summary>
/// The manual's example cluster <c>web</c>, on which sections of a page are run command by command. After each command, at most one
/// partition may be quorate, and a cluster that had quorum must still have it.
/// </summary>
internal sealed class ManualExampleCluster(ILookup<string, ManualCommand> sections, Action<string> output, IReadOnlyList<string> names)
    : IDisposable
{
    private readonly List<string> _completedSections = [];
    private bool _hasQuorum;

    public ManualHosts Hosts { get; } = new(names, output);

    /// <summary>The titles of the sections that have been run.</summary>
    public IReadOnlyList<string> CompletedSections => _completedSections;

    /// <summary>Writes the same configuration and key to the given hosts, and lists them as the initial nodes.</summary>
    public void ConfigureHosts(IReadOnlyList<string> machines, string quorum)
    {
        var nodes = machines.Select(
            static (name, index) => $$"""  - { name: {{name}}, id: {{index + 1}}, links: ["10.0.0.{{index + 1}}:5405"] }""");
        var text = $"cluster: web\nkey_file: web.key\ntiming: lan\nquorum: {quorum}\nnodes:\n{string.Join('\n', nodes)}\n";
        var key = $"1 active {Convert.ToBase64String(RandomNumberGenerator.GetBytes(32))}\n";
        foreach (var machine in machines)
        {
            Hosts.Lab.WriteFile(machine, "/etc/membership/membership.yaml", text);
            Hosts.Lab.WriteFile(machine, "/etc/membership/web.key", key, isSecret: true);
        }
    }

    /// <summary>Runs a command that is not part of the manual and expects exit code 0.</summary>
    public Task RunCommandAsync(string machine, string text) => Hosts.RunAsync(new ManualCommand(0, [machine], text, [0]));

    /// <summary>Runs all commands of a section and checks quorum after each one.</summary>
    public async Task RunSectionAsync(string title)
    {
        Assert.True(sections.Contains(title), $"the page has no section {title} with commands");
        await RunCheckedAsync(sections[title]);
        _completedSections.Add(title);
    }

    /// <summary>Runs commands that must end with quorum, and checks quorum after each one.</summary>
    public async Task RunCheckedAsync(IEnumerable<ManualCommand> commands)
    {
        foreach (var command in commands)
        {
            await Hosts.RunAsync(command);
            _hasQuorum = await SplitBrainCheck.AssertAtMostOneQuorateAsync(Hosts.Lab, requireQuorum: _hasQuorum);
        }
        Assert.True(_hasQuorum, "no partition has quorum after the commands");
    }

    /// <summary>Cuts the power of hosts, and boots them without their daemons, by default also without their state directories.</summary>
    public void CrashHosts(IReadOnlyList<string> machines, bool loseState = true)
    {
        foreach (var machine in machines) Hosts.Lab.PowerOff(machine);
        foreach (var machine in machines)
        {
            Hosts.Lab.Rescue(machine, $"systemctl disable membershipd{(loseState ? "; rm -r /var/lib/membership" : "")}");
            Hosts.Lab.PowerOn(machine);
        }

        _hasQuorum = false;
    }

    public void Dispose() => Hosts.Dispose();
}
