using System.CommandLine;

namespace Membership.Cli.Configuration;

/// <summary>The options of every command that changes the managed configuration.</summary>
internal sealed record ApplyOptions(bool IsConfirmed, bool IsDryRun, bool MayOverwrite, bool IsForced, TimeSpan Wait)
{
    public static readonly TimeSpan DefaultWait = TimeSpan.FromMinutes(2);

    public bool MustNotWeaken { get; init; }

    /// <summary>The words of the command, such as <c>resource set</c>.</summary>
    public string CommandName { get; init; } = "";

    /// <summary>Adds these options and those of the daemon connection to a command, and sets its handler.</summary>
    public static Command AddTo(
        Command command, CliHost host, Func<CommandContext, ApplyOptions, ParseResult, CancellationToken, Task> action)
    {
        var yes = new Option<bool>("--yes") { Description = "Apply the change without asking." };
        var dryRun = new Option<bool>("--dry-run") { Description = "Validate and show the change without making it." };
        var overwrite = new Option<bool>("--overwrite")
        {
            Description = "Replace configuration files that were edited by hand. Each node keeps a copy of its edited file.",
        };
        var force = new Option<bool>("--force") { Description = "Apply the change even if a running resource could not start again." };
        var refuseWeaker = new Option<bool>("--refuse-weaker")
        {
            Description = "Refuse the change if quorum would survive fewer failures, or a node could no longer be fenced.",
        };
        var wait = new Option<string>("--wait")
        {
            Description = "How long to wait for the change to take effect (0: do not wait).",
            HelpName = "DURATION",
            DefaultValueFactory = static _ => "2m",
        };
        foreach (var option in (Option[])[yes, dryRun, overwrite, refuseWeaker, wait]) command.Options.Add(option);
        var hasForce = command.Options.All(option => option.Name != force.Name);   // cluster leave has its own
        if (hasForce) command.Options.Add(force);
        return command.WithDaemon(host, async (context, parse, cancellationToken) =>
        {
            var limit = OptionValues.ParseDuration(parse, wait, TimeSpan.Zero, CommonOptions.TimeoutMax);
            var options = new ApplyOptions(
                parse.GetValue(yes), parse.GetValue(dryRun), parse.GetValue(overwrite), hasForce && parse.GetValue(force), limit);
            var name = $"{command.Parents.First().Name} {command.Name}";
            await action(
                context, options with { MustNotWeaken = parse.GetValue(refuseWeaker), CommandName = name }, parse, cancellationToken);
            return ExitCode.Ok;
        });
    }
}
