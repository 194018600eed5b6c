using Membership.Manual;

namespace Membership.Cli.Tests.Docs;

public sealed class ManualCommandsTests
{
    [Fact]
    public void Markdown_commands_are_parsed_with_their_hosts_and_exit_codes()
    {
        var commands = ManualCommands.Read(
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
        Assert.Throws<FormatException>(() => ManualCommands.Read(document));
    }
}
