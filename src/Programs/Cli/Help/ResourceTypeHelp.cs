using System.CommandLine;
using System.CommandLine.Parsing;
using Membership.Configuration;

namespace Membership.Cli.Help;

/// <summary>Continues the help of <c>mbr resource add</c> with the resource types, or with the keys of the type that it names.</summary>
internal static class ResourceTypeHelp
{
    private const int LineWidth = 100;

    /// <summary>Writes nothing for other commands.</summary>
    public static void Write(TextWriter output, ParseResult parse)
    {
        if (UsageErrors.GetCommandPath(parse.CommandResult) != "mbr resource add") return;
        var forms = ResourceForm.ListAll().ToList();

        // The type is the second argument, or the only one.
        var arguments = parse.Tokens.Where(static token => token.Type == TokenType.Argument).Take(2).Reverse();
        if (arguments.SelectMany(token => forms.Where(form => form.Type == token.Value)).FirstOrDefault() is not { } named)
        {
            WriteList(output, "Types:", [.. forms.Select(static form => (form.Type, form.Summary))]);
            output.WriteLine("For the keys of a type, run: mbr resource add TYPE --help");
            return;
        }

        WriteList(output, $"Keys of the type {named.Type}:", [.. named.Fields.Select(static field => (field.Key, Describe(field)))]);
        output.WriteLine("The details are in: man membership.yaml");
    }

    private static string Describe(FormField field) =>
        $"{(field.IsRequired ? "Required. " : "")}{field.Meaning.Split(". ")[0].TrimEnd('.')}."
        + (field.Choices.Count > 0 ? $" One of: {string.Join(", ", field.Choices)}." : "")
        + (field.IsRequired || field.Default.Length == 0 ? "" : $" Default: {field.Default.TrimEnd('.')}.");

    private static void WriteList(TextWriter output, string heading, List<(string Name, string Text)> rows)
    {
        output.WriteLine(heading);
        var indentation = rows.Max(static row => row.Name.Length) + 3;
        foreach (var (name, text) in rows)
        {
            var line = $"  {name}".PadRight(indentation);
            foreach (var word in text.Replace("`", "", StringComparison.Ordinal).Split(' '))
            {
                if (line.Length > indentation && line.Length + 1 + word.Length > LineWidth)
                {
                    output.WriteLine(line);
                    line = new string(' ', indentation);
                }

                line += $" {word}";
            }

            output.WriteLine(line);
        }

        output.WriteLine();
    }
}
