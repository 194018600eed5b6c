using System.CommandLine;
using System.CommandLine.Completions;
using System.Globalization;

namespace Membership.Cli.Help;

/// <summary>Describes an option or argument for shell completion and manual pages.</summary>
/// <param name="Name">The name, including any leading dashes.</param>
/// <param name="Aliases">Alternative names of the option.</param>
/// <param name="Description">The help text, one or more sentences.</param>
/// <param name="ValueName">The placeholder for the value in help output, or null if the option takes no value.</param>
/// <param name="Choices">The allowed or suggested values.</param>
/// <param name="IsRequired">Whether the command requires this option or argument.</param>
internal sealed record OptionDescriptor(
    string Name, IReadOnlyList<string> Aliases, string Description, string? ValueName, IReadOnlyList<string> Choices, bool IsRequired)
{
    private static readonly string[] PathPlaceholders = ["FILE", "PATH", "DIR", "SOCK"];

    /// <summary>The value that applies if the option is omitted, or null if the option declares none.</summary>
    public string? Default { get; init; }

    /// <summary>Whether the value is a file or directory path.</summary>
    public bool TakesFile => ValueName is { } name && PathPlaceholders.Any(word => name.Contains(word, StringComparison.OrdinalIgnoreCase));
}

/// <summary>Describes a command and its subcommands as plain data, read once from the real command tree.</summary>
/// <param name="Path">The command names that follow <c>mbr</c>, separated by spaces. Empty for the root command.</param>
/// <param name="Description">The help text of the command.</param>
/// <param name="HasAction">True if the command has an action, false if it only groups subcommands.</param>
/// <param name="Options">The command's own and inherited options.</param>
/// <param name="Arguments">The positional arguments, in order.</param>
/// <param name="Subcommands">The subcommands, in the order of the help output.</param>
internal sealed record CommandDescriptor(
    string Path,
    string Description,
    bool HasAction,
    IReadOnlyList<OptionDescriptor> Options,
    IReadOnlyList<OptionDescriptor> Arguments,
    IReadOnlyList<CommandDescriptor> Subcommands)
{
    /// <summary>The command's own name, which is the last word of its path.</summary>
    public string Name => Path[(Path.LastIndexOf(' ') + 1)..];

    /// <summary>Other names under which the command can be typed.</summary>
    public IReadOnlyList<string> Aliases { get; init; } = [];

    /// <summary>The command's path, followed by the same path with each alias as its last word.</summary>
    public IEnumerable<string> AllPaths => Aliases.Select(alias => Path[..^Name.Length] + alias).Prepend(Path);

    /// <summary>Builds descriptors for the whole command tree.</summary>
    public static CommandDescriptor From(RootCommand root) => From(root, "");

    /// <summary>Enumerates this command and all its descendants.</summary>
    public IEnumerable<CommandDescriptor> SelfAndDescendants() =>
        Subcommands.SelectMany(static command => command.SelfAndDescendants()).Prepend(this);

    private static CommandDescriptor From(Command command, string path) => new(
        path,
        command.Description ?? "",
        command.Action is not null,
        [.. command.Options.Where(static option => !option.Hidden).Select(From)],
        [.. command.Arguments.Where(static argument => !argument.Hidden).Select(From)],
        [
            .. command.Subcommands.Where(static child => !child.Hidden)
                .Select(child => From(child, path.Length == 0 ? child.Name : $"{path} {child.Name}")),
        ])
    {
        Aliases = [.. command.Aliases.Order(StringComparer.Ordinal)],
    };

    private static OptionDescriptor From(Option option)
    {
        var isFlag = option.ValueType == typeof(bool) || option.Arity.MaximumNumberOfValues == 0;
        return new OptionDescriptor(
            option.Name,
            [.. option.Aliases.Where(alias => alias != option.Name && alias.StartsWith('-')).Order(StringComparer.Ordinal)],
            option.Description ?? "",
            isFlag ? null : option.HelpName ?? "VALUE",
            isFlag ? [] : GetChoices(option),
            option.Required)
        {
            Default = !isFlag && option.HasDefaultValue && option.GetDefaultValue() is IConvertible value
                ? value.ToString(CultureInfo.InvariantCulture)
                : null,
        };
    }

    private static OptionDescriptor From(Argument argument) =>
        new(
            argument.HelpName ?? argument.Name, [], argument.Description ?? "", argument.HelpName ?? argument.Name, GetChoices(argument),
            argument.Arity.MinimumNumberOfValues > 0);

    private static string[] GetChoices(Symbol symbol) =>
        [.. symbol.GetCompletions(CompletionContext.Empty).Select(static item => item.Label).Where(static label => !label.StartsWith('-'))];
}
