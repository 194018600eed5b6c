using System.Text;
using System.Text.Json;

namespace Membership.Keeper.Systemd;

/// <summary>Parses the output of <c>journalctl --reverse --output=json</c>, in which a message may have several lines.</summary>
internal static class JournalEntries
{
    /// <summary>Returns the messages, oldest first, each followed by a line feed.</summary>
    /// <exception cref="ResourceException">An entry is not valid JSON.</exception>
    public static string JoinMessages(string text)
    {
        try
        {
            // The other lines are warnings of journalctl itself.
            return string.Concat(text.Split('\n').Where(static line => line.StartsWith('{')).Reverse().Select(ParseMessage));
        }
        catch (JsonException e)
        {
            throw new ResourceException($"journalctl printed an invalid entry: {e.Message}");
        }
    }

    private static string ParseMessage(string line)
    {
        using var entry = JsonDocument.Parse(line);
        if (!entry.RootElement.TryGetProperty("MESSAGE", out var message)) return "";

        // A message with control characters or invalid UTF-8 is an array of its bytes.
        return message.ValueKind is JsonValueKind.Array
            && message.EnumerateArray().All(static each => each.ValueKind is JsonValueKind.Number)
            ? Encoding.UTF8.GetString([.. message.EnumerateArray().Select(static each => each.GetByte())]) + "\n"
            : $"{message}\n";
    }
}
