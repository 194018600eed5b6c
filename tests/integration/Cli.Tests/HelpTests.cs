using System.Diagnostics;
using System.Reflection;
using System.Text.RegularExpressions;
using Membership.Cli.Help;
using Membership.Cli.Run;

namespace Membership.Cli.Tests;

/// <summary>
/// Checks that the error catalogue, shell completion, manual pages and the documented command table match what mbr implements.
/// </summary>
public sealed partial class HelpTests : IDisposable
{
    private readonly ScratchDirectory _scratch = new();

    private static CommandDescriptor CommandTree =>
        CommandDescriptor.From(
            Mbr.BuildCommandTree(new CliHost(Stream.Null, Stream.Null, Stream.Null) { Connector = new FakeConnector() }));

    public static TheoryData<string> Commands =>
    [
        .. CommandTree.SelfAndDescendants()
            .Where(static command => command is { HasAction: true, Path.Length: > 0 })
            .Select(static command => command.Path),
    ];

    public void Dispose() => _scratch.Dispose();

    private static Task<MbrRun> Run(params string[] arguments) => MbrRun.RunWithDaemonsAsync(new FakeConnector(), arguments);

    [Fact]
    public void Error_catalogue_is_sorted_complete_and_has_no_unused_entries()
    {
        var entries = typeof(ErrorCatalogue).GetFields(BindingFlags.Static | BindingFlags.Public)
            .Where(static field => field.FieldType == typeof(ErrorEntry))
            .ToDictionary(static field => field.Name, static field => (ErrorEntry)field.GetValue(null)!);
        var sources = Directory.EnumerateFiles(Path.Combine(SourceTree.Root, "src"), "*.cs", SearchOption.AllDirectories)
            .ToDictionary(static file => file, File.ReadAllText);
        var uses = string.Concat(
            sources.Where(static file => !Path.GetFileName(file.Key).StartsWith("ErrorCatalogue", StringComparison.Ordinal))
                .Select(static file => file.Value));

        Assert.Equal(
            entries.Values.Select(static entry => entry.Code).Order(StringComparer.Ordinal),
            ErrorCatalogue.All.Select(static entry => entry.Code).Order(StringComparer.Ordinal));
        Assert.Equal(
            ErrorCatalogue.All.Select(static entry => entry.Code).Order(StringComparer.Ordinal),
            ErrorCatalogue.All.Select(static entry => entry.Code));
        Assert.All(entries.Keys, name => Assert.Matches($@"ErrorCatalogue\.{name}\b", uses));
        var codes = entries.Values.Select(static entry => entry.Code).ToHashSet();
        Assert.Subset(
            codes,
            sources.Values.SelectMany(static text => ErrorCodeRegex().Matches(text)).Select(static match => match.Value).ToHashSet());
    }

    [Fact]
    public void Retired_error_codes_are_not_reused() =>
        Assert.DoesNotContain(ErrorCatalogue.All, static entry => entry.Code is "MB1311" or "MB1314" or "MB1323");

    [Theory]
    [InlineData("MB1203")]
    [InlineData("mb1203")]
    [InlineData("1203")]
    public async Task Explain_prints_message_cause_fix_and_exit_code(string query)
    {
        var run = await Run("explain", query);
        var json = await Run("explain", query, "--json");

        Assert.Equal((0, 0), (run.ExitCode, json.ExitCode));
        Assert.Matches("^MB1203 cannot reach the daemon .*\n  exit code: 5 \\(.*\\)\n  cause: .+\n  fix: .+\n$", run.Output);
        Assert.Equal(5, json.Json.GetProperty("exit").GetInt32());
    }

    [Theory]
    [InlineData("1014")]
    [InlineData("[1014]")]
    public async Task Explain_describes_a_log_event_with_the_text_from_the_manual(string query)
    {
        var run = await Run("explain", query);
        var json = await Run("explain", query, "--json");

        Assert.Equal(
            "event 1014: a node cannot join because its version or its cluster, ring or link settings differ, or because it needs a cipher "
            + """
            that FIPS mode (docs/reference/installation.md#fips-mode) lacks
              level: error
              fix: use the same settings on all nodes (docs/reference/configuration.md), then restart the node that you corrected
              (for the unrelated error MB1014, run: mbr explain MB1014)

            """, run.Output);
        Assert.Equal(("1014", "error"), (json.Json.GetProperty("event").GetString(), json.Json.GetProperty("level").GetString()));
    }

    [Fact]
    public void Markdown_is_printed_as_plain_text_with_the_paths_of_its_links() => Assert.Equal(
        "run mbr x; see keys (docs/reference/configuration.md#timing) and quorum (docs/guide/quorum.md)",
        ReferenceMarkdown.ToPlainText("run `mbr x`; see [keys](configuration.md#timing) and [quorum](../guide/quorum.md)"));

    [Theory]
    [MemberData(nameof(Commands))]
    public async Task Command_help_has_no_wide_gaps_between_columns(string command)
    {
        var run = await Run([.. command.Split(' '), "--help"]);

        Assert.Equal(0, run.ExitCode);
        Assert.DoesNotMatch(@"\S {60,}\S", run.Output);
    }

    [Fact]
    public async Task Top_level_help_has_no_wide_gaps_between_columns() => Assert.DoesNotMatch(@"\S {60,}\S", (await Run("--help")).Output);

    [Fact]
    public async Task Explain_lists_the_whole_catalogue()
    {
        var run = await Run("explain");
        var json = await Run("explain", "--json");

        Assert.Equal(ErrorCatalogue.All.Count + 1, run.Output.Split('\n', StringSplitOptions.RemoveEmptyEntries).Length);
        Assert.Equal(ErrorCatalogue.All.Count, json.Json.GetProperty("errors").GetArrayLength());
    }

    [Fact]
    public async Task Unknown_code_or_manual_page_exits_4_and_control_characters_are_escaped()
    {
        var code = await Run("explain", "MB\e[2J");
        var page = await Run("man", "no\e[2Jpage");

        Assert.Equal((4, 4), (code.ExitCode, page.ExitCode));
        Assert.Contains("MB1011", code.Error, StringComparison.Ordinal);
        Assert.Contains("MB1012", page.Error, StringComparison.Ordinal);
        Assert.DoesNotContain('\e', code.Error + page.Error);
    }

    [Theory]
    [InlineData("mbr st", "status")]
    [InlineData("mbr node l", "list")]
    [InlineData("mbr node list --j", "--json")]
    [InlineData("mbr node un", "unstandby")]
    [InlineData("mbr resource cleanup web --no", "--node")]
    [InlineData("mbr resource rest", "restart")]
    [InlineData("mbr ring send --level s", "safe")]
    [InlineData("mbr completion b", "bash")]
    [InlineData("mbr explain MB120", "MB1201 MB1202 MB1203")]
    [InlineData("mbr status --timeout 3s --js", "--json")]
    [InlineData("mbr nonsense", "")]
    public async Task Bash_completion_offers_commands_options_and_values(string typed, string offered)
    {
        var script = (await Run("completion", "bash")).Output;
        await File.WriteAllTextAsync(_scratch["mbr.bash"], script);

        var completions = RunProgram("bash", "-c", $$"""
            set -u; source '{{_scratch["mbr.bash"]}}'
            COMP_WORDS=({{typed}}); COMP_CWORD=$(( ${#COMP_WORDS[@]} - 1 )); _mbr 2>/dev/null; echo "${COMPREPLY[@]}"
            """);

        Assert.Equal("", RunProgram("bash", "-n", _scratch["mbr.bash"]).Trim());
        if (offered.Length == 0)
            Assert.Equal("", completions.Trim());
        else
            Assert.StartsWith(offered, completions.Trim(), StringComparison.Ordinal);
    }

    [Fact]
    public async Task Bash_completion_offers_file_names_with_spaces_after_a_file_option()
    {
        await File.WriteAllTextAsync(_scratch["mbr.bash"], (await Run("completion", "bash")).Output);
        await File.WriteAllTextAsync(_scratch["a b.sock"], "");

        var completions = RunProgram("bash", "-c", $$"""
            source '{{_scratch["mbr.bash"]}}'; cd '{{_scratch.Folder}}'
            COMP_WORDS=(mbr status --socket a); COMP_CWORD=3; _mbr 2>/dev/null; echo "${#COMPREPLY[@]} ${COMPREPLY[0]}"
            """);

        Assert.Equal("1 a b.sock", completions.Trim());
    }

    [Theory]
    [InlineData("zsh")]
    [InlineData("fish")]
    public async Task Zsh_and_fish_completion_scripts_are_valid_and_cover_every_command(string shell)
    {
        var script = (await Run("completion", shell)).Output;
        await File.WriteAllTextAsync(_scratch["script"], script);

        Assert.All(CommandTree.SelfAndDescendants().Where(static command => command.Path.Length > 0), command =>
        {
            Assert.Contains("/" + command.Path.Replace(' ', '/'), script, StringComparison.Ordinal);
            Assert.All(
                command.Options,
                option => Assert.Contains(
                    shell == "fish" && option.Name.StartsWith("--", StringComparison.Ordinal) ? $"-l {option.Name[2..]}" : option.Name,
                    script, StringComparison.Ordinal));
        });
        if (HasProgram(shell))
            Assert.Equal("", RunProgram(shell, "-n", _scratch["script"]).Trim());
    }

    [Fact]
    public async Task Completion_for_an_unknown_shell_is_a_usage_error()
    {
        Assert.Equal(64, (await Run("completion", "tcsh")).ExitCode);
    }

    [Fact]
    [Trait("Depth", "daemons")]
    public async Task Manual_pages_render_without_a_warning()
    {
        var run = await Run("man", "--out", _scratch["man"]);

        Assert.Equal(0, run.ExitCode);
        var pages = Directory.GetFiles(_scratch["man"]);
        Assert.Contains(_scratch["man/mbr.1"], pages);
        Assert.Contains(_scratch["man/membershipd.8"], pages);
        Assert.Contains(_scratch["man/membership-keeper.8"], pages);
        Assert.All(CommandTree.Subcommands, command => Assert.Contains(_scratch[$"man/mbr-{command.Name}.1"], pages));
        Assert.All(pages, page =>
        {
            var text = File.ReadAllText(page);
            Assert.StartsWith(".TH ", text, StringComparison.Ordinal);
            Assert.Contains("\n.SH \"NAME\"\n", text, StringComparison.Ordinal);
            Assert.All(text.Split('\n').Where(static line => line.StartsWith('.')), static line =>
                Assert.Matches(@"^\.(TH|SH|SS|TP|PP|HP|RS|RE|nf|fi|nh)\b", line));
            if (HasProgram("groff"))
                Assert.Equal("", RunProgram("groff", "-man", "-Tutf8", "-ww", "-z", page).Trim());
        });
    }

    [Theory]
    [MemberData(nameof(Commands))]
    public async Task Every_command_is_in_its_man_page_and_in_the_cli_reference(string path)
    {
        var command = CommandTree.SelfAndDescendants().Single(each => each.Path == path);
        var page = (await Run("man", $"mbr-{path.Split(' ')[0]}")).Output.Replace("\\-", "-", StringComparison.Ordinal);
        var table = await File.ReadAllTextAsync(Path.Combine(SourceTree.Root, "docs/reference/commands.md"));

        Assert.All(command.AllPaths, typed => Assert.Contains($"mbr {typed}", page, StringComparison.Ordinal));
        Assert.All(command.Options, option => Assert.Contains(option.Name, page, StringComparison.Ordinal));
        Assert.All(command.AllPaths, typed => Assert.Matches($@"`mbr {Regex.Escape(typed)}[` ]", table));
    }

    [Fact]
    public async Task Command_list_has_each_command_once_on_a_short_line()
    {
        var listed = CommandList.Sections.SelectMany(static section => section.Commands).Select(static command => command.Name);

        var all = CommandTree.SelfAndDescendants().Select(static each => each.Path.Split(' ')[0]).Where(static name => name.Length > 0);
        Assert.Equal(all.Distinct().Order(), listed.Order());
        Assert.All((await Run("--help")).Output.Split('\n').Where(static line => line.StartsWith(' ')),
            static line => Assert.True(line.Length <= 80));
    }

    [Fact]
    public void Daemon_man_page_lists_exactly_the_daemons_options()
    {
        var help = File.ReadAllText(Path.Combine(SourceTree.Root, "src/Programs/Daemon/Infrastructure/CommandLine.cs")).Split("\"\"\"")[1];
        var options = HelpOptionRegex().Matches(help).Select(static match => match.Groups["name"].Value);

        Assert.Equal(options, DaemonManPage.Options.Select(static option => option.Name));
    }

    [Fact]
    public async Task Keeper_man_page_lists_exactly_the_keepers_options_and_exit_codes()
    {
        var help = (await File.ReadAllTextAsync(Path.Combine(SourceTree.Root, "src/Failover/Keeper/KeeperCommandLine.cs")))
            .Split("\"\"\"")[1];
        var options = HelpOptionRegex().Matches(help).Select(static match => match.Groups["name"].Value);
        var codes = help.Split("exit codes: ")[1].Split(", ").Select(static entry => entry.Split(' ')[0]);

        Assert.Equal(options, KeeperManPage.Options.Select(static option => option.Name));
        Assert.Equal(codes, KeeperManPage.ExitCodes.Select(static exit => exit.Code));
        Assert.Equal(KeeperManPage.Render(), (await Run("man", "membership-keeper")).Output);
    }

    /// <summary>Runs a program and returns its standard error followed by its standard output. The exit code is not checked.</summary>
    private static string RunProgram(string program, params string[] arguments)
    {
        using var process =
            Process.Start(new ProcessStartInfo(program, arguments) { RedirectStandardOutput = true, RedirectStandardError = true })!;
        var output = process.StandardOutput.ReadToEndAsync();
        var error = process.StandardError.ReadToEnd();
        process.WaitForExit();
        return error + output.Result;
    }

    private static bool HasProgram(string name) =>
        (Environment.GetEnvironmentVariable("PATH") ?? "").Split(':').Any(folder => File.Exists(Path.Combine(folder, name)));

    [GeneratedRegex("MB[0-9]{4}")]
    private static partial Regex ErrorCodeRegex();

    [GeneratedRegex(@"(?m)^\s{10,}(?<name>--[a-z-]+)")]
    private static partial Regex HelpOptionRegex();
}
