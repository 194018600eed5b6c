using System.CommandLine;
using System.CommandLine.Completions;

namespace Membership.Cli.Help;

/// <summary>Describes an option or argument for shell completion and manual pages.</summary>
/// <param name="Name">The name, including any leading dashes.</param>
/// <param name="Aliases">Alternative names of the option.</param>
/// <param name="Description">The help text, one or more sentences.</param>
/// <param name="ValueName">The placeholder for the value in help output, or null if the option takes no value.</param>
/// <param name="Choices">The allowed or suggested values.</param>
/// <param name="IsRequired">Whether the command requires this option or argument.</param>
internal sealed record OptionShape(
    string Name, IReadOnlyList<string> Aliases, string Description, string? ValueName, IReadOnlyList<string> Choices, bool IsRequired)
{
    private static readonly string[] FileWords = ["FILE", "PATH", "DIR", "SOCK"];

    /// <summary>Whether the value is a file or directory path.</summary>
    public bool TakesFile => ValueName is { } name && FileWords.Any(word => name.Contains(word, StringComparison.OrdinalIgnoreCase));
}

/// <summary>Describes a command and its subcommands as plain data, read once from the real command tree.</summary>
/// <param name="Path">The command names that follow <c>mbr</c>, separated by spaces. Empty for the root command.</param>
/// <param name="Description">The help text of the command.</param>
/// <param name="Runs">True if the command has an action, false if it only groups subcommands.</param>
/// <param name="Options">The command's own and inherited options.</param>
/// <param name="Arguments">The positional arguments, in order.</param>
/// <param name="Commands">The subcommands, in the order of the help output.</param>
internal sealed record CommandShape(
    string Path, string Description, bool Runs, IReadOnlyList<OptionShape> Options, IReadOnlyList<OptionShape> Arguments, IReadOnlyList<CommandShape> Commands)
{
    /// <summary>The command's own name, which is the last word of its path.</summary>
    public string Name => Path[(Path.LastIndexOf(' ') + 1)..];

    /// <summary>Builds descriptors for the whole command tree.</summary>
    public static CommandShape Of(RootCommand root) => Of(root, "");

    /// <summary>Enumerates this command and all its descendants.</summary>
    public IEnumerable<CommandShape> All() => Commands.SelectMany(static command => command.All()).Prepend(this);

    private static CommandShape Of(Command command, string path) => new(
        path,
        command.Description ?? "",
        command.Action is not null,
        [.. command.Options.Where(static option => !option.Hidden).Select(Of)],
        [.. command.Arguments.Where(static argument => !argument.Hidden).Select(Of)],
        [.. command.Subcommands.Where(static child => !child.Hidden).Select(child => Of(child, path.Length == 0 ? child.Name : $"{path} {child.Name}"))]);

    private static OptionShape Of(Option option)
    {
        var isFlag = option.ValueType == typeof(bool) || option.Arity.MaximumNumberOfValues == 0;
        return new OptionShape(
            option.Name,
            [.. option.Aliases.Where(alias => alias != option.Name && alias.StartsWith('-')).Order(StringComparer.Ordinal)],
            option.Description ?? "",
            isFlag ? null : option.HelpName ?? "VALUE",
            isFlag ? [] : Choices(option),
            option.Required);
    }

    private static OptionShape Of(Argument argument) =>
        new(argument.HelpName ?? argument.Name, [], argument.Description ?? "", argument.HelpName ?? argument.Name, Choices(argument), argument.Arity.MinimumNumberOfValues > 0);

    private static string[] Choices(Symbol symbol) =>
        [.. symbol.GetCompletions(CompletionContext.Empty).Select(static item => item.Label).Where(static label => !label.StartsWith('-'))];
}
