using System.CommandLine;
using System.CommandLine.Completions;
using System.CommandLine.Parsing;
using Membership.Text;

namespace Membership.Cli.Run;

/// <summary>Describes command-line errors and suggests what the user probably meant.</summary>
internal static class UsageErrors
{
    /// <summary>Returns a description of the error in a parsed command line, or null if it is valid.</summary>
    public static string? Describe(ParseResult parse)
    {
        if (parse.Errors.Count == 0) return FindMisplacedOption(parse);
        var (command, path) = (parse.CommandResult.Command, GetCommandPath(parse.CommandResult));
        var subcommands = command.Subcommands.Where(static each => !each.Hidden).ToList();
        var commands = subcommands.ConvertAll(static each => each.Name);
        var unmatched = parse.UnmatchedTokens;
        if (commands.Count > 0 && unmatched.FirstOrDefault(static word => !word.StartsWith('-')) is { } name)
            return $"{path} has no command {name}. {Suggest(name, [.. commands, .. subcommands.SelectMany(static each => each.Aliases)])}";
        if (commands.Count > 0 && command.Action is null) return $"{path} requires a subcommand: {string.Join(", ", commands)}";
        if (unmatched.FirstOrDefault(static word => word.StartsWith('-')) is { } option)
            return $"{path} has no option {option}. "
                + $"{Suggest(option, [.. command.Options.Where(static each => !each.Hidden).Select(static each => each.Name)])}";
        return unmatched.Count > 0
            ? $"{path} does not accept the argument {unmatched[0]}"
            : string.Join("; ", parse.Errors.Select(FormatParseError));
    }

    /// <summary>Returns the full name of a command as it is typed, such as <c>mbr node list</c>.</summary>
    public static string GetCommandPath(CommandResult result) =>
        result.Parent is CommandResult parent ? $"{GetCommandPath(parent)} {result.Command.Name}" : "mbr";

    // The root command also acts as `status`. Without this check, a status option placed before another command would be silently ignored.
    private static string? FindMisplacedOption(ParseResult parse)
    {
        if (parse.CommandResult == parse.RootCommandResult) return null;
        var misplaced = parse.RootCommandResult.Children.OfType<OptionResult>().FirstOrDefault(static option => !option.Implicit);
        return misplaced is null
            ? null
            : $"{misplaced.Option.Name} must follow the command; put it after \"{GetCommandPath(parse.CommandResult)}\"";
    }

    // Rewords the parser's messages about invalid values, because they mention .NET type names.
    private static string FormatParseError(ParseError error)
    {
        var symbolResult = error.SymbolResult is ArgumentResult { Parent: OptionResult owner } ? owner : error.SymbolResult;
        var (symbol, type) = symbolResult switch
        {
            OptionResult { Option: var option } => ((Symbol)option, option.ValueType),
            ArgumentResult { Argument: var argument } => (argument, argument.ValueType),
            _ => (null, typeof(string)),
        };
        if (symbol is null || symbolResult is not { Tokens: [.., { Value: var value }] }) return error.Message.TrimEnd('.');
        if ((Nullable.GetUnderlyingType(type) ?? type).IsPrimitive) return $"{symbol.Name} is {value}, not a number";
        var choices = symbol.GetCompletions(CompletionContext.Empty).Select(static item => item.Label).ToList();
        return choices.Count == 0 || choices.Contains(value)
            ? error.Message.TrimEnd('.')
            : $"{symbol.Name} is {value}. {Suggest(value, choices)}";
    }

    private static string Suggest(string word, IReadOnlyList<string> known) =>
        SpellingSuggester.FindClosest(word, known) is { } nearest
            ? $"Did you mean {nearest}?"
            : $"Valid choices: {string.Join(", ", known)}";
}
