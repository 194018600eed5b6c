using System.Text;

namespace Membership.Scenarios.Tests;

/// <summary>
/// A parsed scenario file: leading comment lines, then blocks that consist of commands, a <c>----</c> line and the expected output.
/// </summary>
public sealed record ScenarioFile(string Header, IReadOnlyList<ScenarioBlock> Blocks)
{
    private const string Divider = "----";

    /// <summary>Parses the text of a scenario file. Blank lines separate the blocks.</summary>
    /// <exception cref="FormatException">The first line is not a comment that describes the scenario.</exception>
    public static ScenarioFile Parse(string text)
    {
        if (!text.StartsWith("# ", StringComparison.Ordinal))
            throw new FormatException("the first line must be a comment that describes the scenario: '# ...'");
        var lines = text.Split('\n');
        var header = lines.TakeWhile(line => line.StartsWith('#')).ToList();
        var blocks = new List<ScenarioBlock>();
        var commands = new List<string>();
        List<string>? expected = null;
        foreach (var line in lines.Skip(header.Count).Append(""))
        {
            if (line == Divider) expected = [];
            else if (line.Length > 0) (expected ?? commands).Add(line);
            else if (expected is not null || commands.Count > 0)
            {
                blocks.Add(new ScenarioBlock(commands, expected ?? []));
                (commands, expected) = ([], null);
            }
        }
        return new ScenarioFile(string.Join('\n', header), blocks);
    }

    /// <summary>Returns the text of the scenario file with the expected outputs replaced by the actual ones.</summary>
    public string FormatWithActualOutput(IReadOnlyList<IReadOnlyList<string>> outputs)
    {
        var text = new StringBuilder(Header).Append('\n');
        for (var i = 0; i < Blocks.Count; i++)
        {
            if (i > 0) text.Append('\n');
            foreach (var line in Blocks[i].Commands.Append(Divider).Concat(outputs[i])) text.Append(line).Append('\n');
        }
        return text.ToString();
    }
}

/// <summary>One block of a scenario: its commands and their expected output.</summary>
public sealed record ScenarioBlock(IReadOnlyList<string> Commands, IReadOnlyList<string> Expected);
