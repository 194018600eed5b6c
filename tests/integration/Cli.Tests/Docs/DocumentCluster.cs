using System.Security.Cryptography;

namespace Membership.Cli.Tests.Docs;

/// <summary>The cluster <c>web</c> of the documents, to which sections of one are done, line by line. After each line one side at most may act; where one could before, one still does.</summary>
internal sealed class DocumentCluster : IDisposable
{
    private readonly ILookup<string, DocumentCommand> _sections;
    private readonly List<string> _done = [];
    private bool _mayAct;

    /// <summary>Installs the machines; none is configured yet.</summary>
    public DocumentCluster(ILookup<string, DocumentCommand> sections, IReadOnlyList<string> machines)
    {
        _sections = sections;
        Machines = new DocumentMachines(machines, "10.0.0.") { AsksWithoutProgram = true };
        foreach (var machine in machines) Machines.Install(machine, machine == "witness" ? "membership-witness.service" : "membershipd.service");
    }

    /// <summary>Where it runs.</summary>
    public DocumentMachines Machines { get; }

    /// <summary>Titles of the sections that were done.</summary>
    public IReadOnlyList<string> Done => _done;

    /// <summary>Gives some machines the same file and key. The file has the first nodes. Several clusters share a busy machine: shorter timing would take its stalls for losses.</summary>
    public void Configure(IReadOnlyList<string> machines, string quorum)
    {
        var nodes = machines.Select(static (name, index) => $$"""  - { name: {{name}}, id: {{index + 1}}, links: ["10.0.0.{{index + 1}}:5405"] }""");
        var text = $"cluster: web\nkey_file: web.key\ntiming: lan\nquorum: {quorum}\nnodes:\n{string.Join('\n', nodes)}\n";
        var key = $"1 active {Convert.ToBase64String(RandomNumberGenerator.GetBytes(32))}\n";
        foreach (var machine in machines)
        {
            Machines.Write(machine, "/etc/membership/membership.yaml", text);
            Machines.Write(machine, "/etc/membership/web.key", key);
        }
    }

    /// <summary>Types a line that is in no document.</summary>
    public Task TypeAsync(string machine, string text) => Machines.RunAsync(new DocumentCommand(0, [machine], text, [0]));

    /// <summary>Does a section as written.</summary>
    public async Task DoAsync(string title)
    {
        Assert.True(_sections.Contains(title), $"there is no section {title} with commands");
        foreach (var command in _sections[title])
        {
            await Machines.RunAsync(command);
            _mayAct = await QuorateSides.OneAtMostAsync(Machines, mustAct: _mayAct);
        }
        Assert.True(_mayAct, $"nobody may act after {title}");
        _done.Add(title);
    }

    /// <summary>Machines lose power at once, and their disks where that is said. The programs stay.</summary>
    public void Lose(IReadOnlyList<string> machines, bool withDisk = true)
    {
        foreach (var machine in machines) Machines.Lose(machine, withDisk);
        _mayAct = false;
    }

    public void Dispose() => Machines.Dispose();
}
