namespace Membership.Cli.Help;

/// <summary>The completion candidates that can follow one command, independent of the shell.</summary>
/// <param name="CommandPath">The command path with a slash before each word, such as <c>/node/list</c>. Empty for the root command.</param>
/// <param name="Commands">The subcommands and their short descriptions.</param>
/// <param name="Values">The known values of the positional arguments.</param>
/// <param name="TakesFile">Whether a positional argument is a file path.</param>
/// <param name="Options">The options of the command.</param>
internal sealed record CompletionCandidates(
    string CommandPath,
    IReadOnlyList<(string Word, string Description)> Commands,
    IReadOnlyList<string> Values,
    bool TakesFile,
    IReadOnlyList<OptionDescriptor> Options)
{
    private static readonly OptionDescriptor Help = new("--help", ["-h"], "Show help.", null, [], false);

    /// <summary>Returns the completion candidates for every command in the tree, under its name and under each alias.</summary>
    public static IReadOnlyList<CompletionCandidates> ForAllCommands(CommandDescriptor root) =>
        [.. root.SelfAndDescendants().SelectMany(static command => command.AllPaths, static (command, path) => new CompletionCandidates(
            ToCommandPath(path),
            [
                .. command.Subcommands.SelectMany(
                    static child => child.Aliases.Prepend(child.Name), static (child, word) => (word, FirstSentence(child.Description))),
            ],
            [.. command.Arguments.SelectMany(static argument => argument.Choices)],
            command.Arguments.Any(static argument => argument.TakesFile && argument.Choices.Count == 0),
            [.. command.Options.Where(static option => option.Name != Help.Name), Help]))];

    /// <summary>The names and aliases of all options.</summary>
    public IEnumerable<string> OptionNames =>
        Options.SelectMany(static option => option.Aliases.Prepend(option.Name))
            .Where(static name => name != "-?" && !name.StartsWith('/'));

    /// <summary>Returns the first sentence of a text, without its period.</summary>
    public static string FirstSentence(string text) =>
        text.IndexOf(". ", StringComparison.Ordinal) is > 0 and var end ? text[..end] : text.TrimEnd('.');

    private static string ToCommandPath(string path) => path.Length == 0 ? "" : "/" + path.Replace(' ', '/');
}
