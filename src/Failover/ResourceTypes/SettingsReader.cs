using System.Text.Json;

namespace Membership.ResourceTypes;

/// <summary>Deserializes and validates a resource's JSON settings, reporting errors as messages for the operator.</summary>
/// <param name="resourceKind">The kind of resource to name in error messages, such as <c>process</c>.</param>
public sealed class SettingsReader(string resourceKind)
{
    /// <exception cref="ResourceException">The JSON does not match the settings of this resource type.</exception>
    public T Read<T>(string text)
    {
        try
        {
            return SettingsJson.Read<T>(text);
        }
        catch (JsonException e)
        {
            throw new ResourceException($"cannot parse the {resourceKind} settings: {e.Message}");
        }
    }

    /// <exception cref="ResourceException">The condition is false.</exception>
    public void Require(bool condition, string rule)
    {
        if (!condition) throw new ResourceException($"invalid {resourceKind} settings: {rule}");
    }

    /// <exception cref="ResourceException">A time is 0 or negative.</exception>
    public void RequirePositive(IServiceTimeouts timeouts) => Require(
        timeouts is { CheckIntervalMs: > 0, CheckTimeoutMs: > 0, StartTimeoutMs: > 0 },
        "check_interval_ms, check_timeout_ms and start_timeout_ms must be at least 1");

    /// <exception cref="ResourceException">A variable or argument cannot be passed to a program.</exception>
    public void RequireValidForExec(IReadOnlyDictionary<string, string>? environment, IEnumerable<string> texts)
    {
        var variables = environment ?? new Dictionary<string, string>();
        Require(
            variables.Keys.All(name => name.Length > 0 && !name.Contains('=')),
            "environment variable names must not be empty or contain '='");
        Require(
            texts.Concat(variables.Keys).Concat(variables.Values).All(value => value is not null && !value.Contains('\0')),
            "values must not be null or contain a NUL character");
    }
}
