using System.Text.RegularExpressions;
using Membership.Manual;
using Membership.Namespaces;
using Xunit;

namespace Membership.EndToEnd;

/// <summary>Types the code blocks of the manual, as they are written, on the hosts of a <see cref="DebianLab"/>.</summary>
/// <param name="names">The host names. In the manual, the first host has the address 10.0.0.1, and so on.</param>
/// <param name="output">Receives the output that is shown if the test fails.</param>
/// <param name="options">Options of <c>lab.sh up</c>.</param>
internal sealed partial class ManualHosts(IReadOnlyList<string> names, Action<string> output, params string[] options) : IDisposable
{
    /// <summary>A command that prints what Membership's programs have logged on a host.</summary>
    public const string Log = "journalctl --quiet --output cat --unit 'membership*'";

    private const string ConfigurationPath = "/etc/membership/membership.yaml";
    private const string Invite = "mbr cluster invite";

    private static readonly TimeSpan RetryTimeout = TimeSpan.FromSeconds(90);

    private (string Host, string Token)? _invitation;

    /// <summary>The hosts. As the manual assumes, each has one address, unless the options name other subnets.</summary>
    public DebianLab Lab { get; } = new(output, names, [.. DebianLab.OneAddress, .. options]);

    /// <summary>
    /// Returns the code blocks of a page that name their hosts or their file, in order. A block with both a file and a host is an edit of
    /// that host's configuration. Any other file belongs on all hosts.
    /// </summary>
    public static IReadOnlyList<ManualBlock> ReadCodeBlocks(string page) =>
    [
        .. from block in ManualPage.Parse(ManualPage.Read(page))
           where block is { Language: "sh" or "ini" or "yaml", IsUnlabelled: false, IsIllustration: false }
           select block.File is not null ? block with { Hosts = [] }
               : block.Language == "yaml" ? block with { File = ConfigurationPath }
               : block,
    ];

    /// <summary>Carries out a code block. An invitation stays open until a later block uses its token as TOKEN.</summary>
    public async Task RunBlockAsync(ManualBlock block)
    {
        if (block is { File: not null, Hosts: [var editor] }) EditConfiguration(editor, block.Text);
        else if (block.File is { } file) foreach (var host in names) Lab.WriteFile(host, file, block.Text);
        else
        {
            Assert.NotEmpty(block.Hosts);
            foreach (var host in block.Hosts) await TypeAsync(host, block.Text, block.IsRepeated);
        }
    }

    /// <summary>Runs a command on each of its hosts, and compares the exit code and any documented output with the manual.</summary>
    public async Task RunAsync(ManualCommand command)
    {
        foreach (var host in command.Machines)
        {
            (int Code, string Output, string Error) last = (0, "", "");
            await Eventually.HoldsAsync(
                $"the documented result of line {command.Line} on {host}: {command.Text}",
                command.IsReadOnly ? RetryTimeout : TimeSpan.Zero,
                () => command.ExitCodes.Contains((last = Lab.Execute(host, command.Text)).Code)
                    && (command.ExpectedOutput is null || DocumentedOutput.Matches(command.ExpectedOutput, last.Output + last.Error)),
                () => $"exit code {last.Code}\n{last.Output}{last.Error}\n{command.ExpectedOutput}");
            output($"{host}# {command.Text}\n{last.Output}{last.Error}");
        }
    }

    /// <summary>Runs a shell script on a host and returns its output. The test fails if any line of the script fails.</summary>
    /// <param name="isRepeated">True to repeat the script until it succeeds.</param>
    public Task<string> RunAsync(string host, string script, bool isRepeated = false) =>
        isRepeated ? Lab.WaitUntilAsync(host, script, RetryTimeout) : Task.FromResult(Lab.Run(host, script));

    /// <summary>Creates the managed cluster <c>web</c> without resources, as docs/guide/first-cluster.md does.</summary>
    public async Task CreateClusterAsync(params string[] nodes)
    {
        await TypeAsync(nodes[0], "mbr cluster init web");
        foreach (var node in nodes[1..])
        {
            await TypeAsync(nodes[0], Invite);
            await TypeAsync(node, "echo TOKEN | mbr cluster join -");
        }
    }

    /// <summary>Fails the test unless a change on one node is installed on all of them, which needs a managed cluster.</summary>
    public async Task AssertManagedAsync(params string[] nodes)
    {
        await RunAsync(nodes[0], $"echo '# edited' >>{ConfigurationPath}; mbr config apply --yes");
        Assert.All(nodes, node => Assert.Contains("# edited", Lab.ReadLines(node, ConfigurationPath)));
    }

    /// <summary>Returns the last part of a host's addresses.</summary>
    public int GetHostNumber(string host) => names.ToList().IndexOf(host) + 1;

    public void Dispose() => Lab.Dispose();

    private async Task TypeAsync(string host, string script, bool isRepeated = false)
    {
        if (script.IndexOf(Invite, StringComparison.Ordinal) is >= 0 and var invite)
        {
            await RunAsync(
                host,
                $"{script[..invite]}rm -f /run/invited; : >/var/log/invitation\n"
                + $"({script[invite..].TrimEnd()} && touch /run/invited) >>/var/log/invitation 2>&1 </dev/null &");
            _invitation = (host, (await RunAsync(host, "grep ^mbr1_ /var/log/invitation", isRepeated: true)).Trim());
        }
        else if (_invitation is var (inviter, token) && script.Contains("TOKEN", StringComparison.Ordinal))
        {
            await RunAsync(host, script.Replace("TOKEN", token, StringComparison.Ordinal));
            await RunAsync(inviter, "test -e /run/invited", isRepeated: true);
        }
        else await RunAsync(host, script, isRepeated);
    }

    /// <summary>Appends top-level sections to a host's configuration, in place of those with the same keys.</summary>
    private void EditConfiguration(string host, string sections)
    {
        var keys = TopLevelSection().Matches(sections).Select(static section => section.Groups["key"].Value).ToList();
        var file = Lab.GetPath(host, ConfigurationPath);
        var kept = TopLevelSection().Replace(File.ReadAllText(file), old => keys.Contains(old.Groups["key"].Value) ? "" : old.Value);
        File.WriteAllText(file, kept + sections);
    }

    [GeneratedRegex(@"^(?<key>\w+):.*\n( .*\n)*", RegexOptions.Multiline)]
    private static partial Regex TopLevelSection();
}
