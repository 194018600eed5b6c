using System.CommandLine;
using System.CommandLine.Completions;
using System.CommandLine.Parsing;
using Membership.Daemon.Text;

namespace Membership.Cli.Run;

/// <summary>Describes command-line errors and suggests what the user probably meant.</summary>
internal static class CommandLineProblem
{
    /// <summary>Returns a description of the error in a parsed command line, or null if it is valid.</summary>
    public static string? Of(ParseResult parse)
    {
        if (parse.Errors.Count == 0) return Stray(parse);
        var (command, path) = (parse.CommandResult.Command, PathOf(parse.CommandResult));
        var commands = command.Subcommands.Where(static each => !each.Hidden).Select(static each => each.Name).ToList();
        var words = parse.UnmatchedTokens;
        if (commands.Count > 0 && words.FirstOrDefault(static word => !word.StartsWith('-')) is { } name) return $"{path} has no command {name}. {Meant(name, commands)}";
        if (commands.Count > 0 && command.Action is null) return $"{path} requires a subcommand: {string.Join(", ", commands)}";
        if (words.FirstOrDefault(static word => word.StartsWith('-')) is { } option)
            return $"{path} has no option {option}. {Meant(option, [.. command.Options.Where(static each => !each.Hidden).Select(static each => each.Name)])}";
        return words.Count > 0 ? $"{path} does not accept the argument {words[0]}" : string.Join("; ", parse.Errors.Select(Sentence));
    }

    /// <summary>Returns the full name of a command as it is typed, such as <c>mbr node list</c>.</summary>
    public static string PathOf(CommandResult result) => result.Parent is CommandResult parent ? $"{PathOf(parent)} {result.Command.Name}" : "mbr";

    // The root command also acts as `status`. Without this check, a status option placed before another command would be silently ignored.
    private static string? Stray(ParseResult parse)
    {
        if (parse.CommandResult == parse.RootCommandResult) return null;
        var stray = parse.RootCommandResult.Children.OfType<OptionResult>().FirstOrDefault(static option => !option.Implicit);
        return stray is null ? null : $"{stray.Option.Name} must follow the command; put it after \"{PathOf(parse.CommandResult)}\"";
    }

    // Rewords the parser's messages about invalid values, because they mention .NET type names.
    private static string Sentence(ParseError error)
    {
        var place = error.SymbolResult is ArgumentResult { Parent: OptionResult owner } ? owner : error.SymbolResult;
        var (symbol, type) = place switch
        {
            OptionResult { Option: var option } => ((Symbol)option, option.ValueType),
            ArgumentResult { Argument: var argument } => (argument, argument.ValueType),
            _ => (null, typeof(string)),
        };
        if (symbol is null || place is not { Tokens: [.., { Value: var value }] }) return error.Message.TrimEnd('.');
        if ((Nullable.GetUnderlyingType(type) ?? type).IsPrimitive) return $"{symbol.Name} is {value}, not a number";
        var choices = symbol.GetCompletions(CompletionContext.Empty).Select(static item => item.Label).ToList();
        return choices.Count == 0 || choices.Contains(value) ? error.Message.TrimEnd('.') : $"{symbol.Name} is {value}. {Meant(value, choices)}";
    }

    private static string Meant(string word, IReadOnlyList<string> known) =>
        NearestKey.Of(word, known) is { } nearest ? $"Did you mean {nearest}?" : $"Valid choices: {string.Join(", ", known)}";
}
