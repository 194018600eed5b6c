using System.Text.Json;

namespace Membership.Settings;

/// <summary>Finds the passwords that stand in a resource's settings, which its programs may repeat, for example in an error.</summary>
public static class RepeatedSecrets
{
    /// <summary>A shorter value would also match ordinary words of a message.</summary>
    public const int LengthMin = 4;

    /// <summary>Returns the passwords that stand in the settings of a resource of any type, longest first.</summary>
    public static IReadOnlyList<string> List(string json)
    {
        try
        {
            using var document = JsonDocument.Parse(json);
            return
            [
                .. List(document.RootElement, isSecret: false)
                    .Where(static secret => secret.Length >= LengthMin && !SecretReferences.IsIn(secret))
                    .OrderByDescending(static secret => secret.Length),
            ];
        }
        catch (JsonException)
        {
            return [];   // No program has been started with such settings.
        }
    }

    private static IEnumerable<string> List(JsonElement value, bool isSecret) => value.ValueKind switch
    {
        JsonValueKind.Object => value.EnumerateObject().SelectMany(static entry =>
            entry.NameEquals("secret_files") ? [] : List(entry.Value, InlineSecrets.IsSecretName(entry.Name))),
        JsonValueKind.Array => value.EnumerateArray().SelectMany((item, index) =>
            List(item, index > 0 && InlineSecrets.IsSecretOption(value[index - 1].ToString()))),
        JsonValueKind.String => isSecret ? [value.ToString()] : InlineSecrets.ListValues(value.ToString()),
        _ => [],
    };
}
