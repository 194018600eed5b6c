using Membership.Manual;

namespace Membership.Cli.Tests.Docs;

/// <summary>Runs the commands of the operator's manual against real daemons on loopback addresses. The tests do not need root.</summary>
public sealed class DocumentTests
{
    private const string FromSource = "From source";

    // DebianPackageTests runs the step that needs root, and ChangingDocumentTests the sections after the numbered steps.
    [Fact]
    [Trait("Depth", "daemons")]
    public async Task Manual_setup_works_as_documented()
    {
        var sections = MarkdownCommands.ReadBySection(ManualPage.Read("recipes/manual-setup.md"));
        string[] packageSections = ["4. Add a virtual IP"];
        Assert.All(packageSections, title => Assert.True(sections.Contains(title), title));
        DocumentCommand[] commands =
        [
            .. sections[FromSource],
            .. sections.Where(section => char.IsDigit(section.Key[0]) && !packageSections.Contains(section.Key))
                .SelectMany(static section => section),
        ];
        using var machines = new ManualExampleHosts(["n1", "n2", "n3"], "10.0.0.");

        foreach (var command in commands)
            await machines.RunAsync(command);

        Assert.InRange(commands.Length, 25, 100);
        Assert.Single(commands, static command => command.ExpectedOutput is not null);
    }

    [Fact]
    [Trait("Depth", "system")]
    public async Task Migration_from_corosync_works_as_documented()
    {
        var commands = MarkdownCommands.Read(ManualPage.Read("migration/from-corosync.md"));
        string[] names = ["alpha", "beta", "gamma"];
        using var machines = new ManualExampleHosts(names, "10.20.0.", "10.21.0.") { RunsMbrInProcess = true };
        foreach (var machine in names)
            machines.WriteHostFile(
                machine, "/etc/corosync/corosync.conf",
                await File.ReadAllTextAsync(Path.Combine(SourceTree.Root, "tests/integration/Cli.Tests/corosync/pcs-three.conf")));

        foreach (var command in MarkdownCommands.ReadBySection(ManualPage.Read("recipes/manual-setup.md"))[FromSource])
            await machines.RunAsync(command with { Machines = names });
        foreach (var command in commands)
            await machines.RunAsync(command);

        await machines.RunAsync(new DocumentCommand(0, names, "test -e /etc/membership/managed", [0]));
        Assert.InRange(commands.Count, 14, 100);
    }

    [Fact]
    public void Markdown_commands_are_parsed_with_their_hosts_and_exit_codes()
    {
        var commands = MarkdownCommands.Read(
            "# x\n```sh\n# On n1 and n2\nmbr status   # exits 2 or 7: why\n\nmbr version # said so\n```\n```text\nno command\n```\n"
            + "```sh\n# On any node\nreboot\n```\n```text\nnot compared\n```\n");

        Assert.Equal([(4, "mbr status"), (6, "mbr version")], commands.Select(static command => (command.Line, command.Text)));
        Assert.Equal([2, 7], commands[0].ExitCodes);
        Assert.Equal([0], commands[1].ExitCodes);
        Assert.Equal(["n1", "n2"], commands[0].Machines);
        Assert.Equal([null, "no command"], commands.Select(static command => command.ExpectedOutput));
    }

    [Theory]
    [InlineData("```\nmbr status\n```\n")]
    [InlineData("```sh\nmbr status\n```\n")]
    [InlineData("```bash\n# On n1\nmbr status\n```\n")]
    public void Code_block_that_the_tests_would_not_run_is_rejected(string document)
    {
        Assert.Throws<FormatException>(() => MarkdownCommands.Read(document));
    }
}
