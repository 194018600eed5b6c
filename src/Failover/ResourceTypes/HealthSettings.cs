using System.Globalization;
using System.Text.Json.Serialization;

namespace Membership.ResourceTypes;

/// <summary>The <c>health</c> setting of a resource. Exactly one of the first four values is set.</summary>
/// <param name="Http">An http URL. It may contain credentials, which no message may quote.</param>
/// <param name="Https">An https URL, which may also contain credentials.</param>
/// <param name="Tcp">The HOST:PORT to connect to.</param>
/// <param name="Command">A program and its arguments. Exit code 0 means healthy.</param>
/// <param name="Status">The accepted HTTP status codes, such as <c>200</c> or <c>3xx</c>. Null means <c>2xx</c>.</param>
/// <param name="Host">The name for the Host header and for certificate verification, or null for the host in the URL.</param>
/// <param name="CaFile">A PEM file with the trusted certificates, or null for those of the system.</param>
/// <param name="ConfiguredVerify">Whether the server's certificate is verified.</param>
/// <param name="User">The user for <paramref name="Command"/>, or null for that of the resource.</param>
/// <param name="Group">The group for <paramref name="Command"/>.</param>
/// <param name="ConfiguredEveryMs">The time from the start of one check to the start of the next.</param>
/// <param name="ConfiguredTimeoutMs">The time after which a check counts as failed.</param>
/// <param name="ConfiguredFall">The number of consecutive failed checks that fail the resource.</param>
/// <param name="ConfiguredRise">The number of consecutive passed checks that complete a start or a recovery.</param>
/// <param name="KillAfterMs">The stop timeout after the check has timed out, or null for the resource's usual one.</param>
/// <param name="Expect">A text that the body of the HTTP response must contain, or null.</param>
public sealed record HealthSettings(
    string? Http = null,
    string? Https = null,
    string? Tcp = null,
    IReadOnlyList<string>? Command = null,
    string? User = null,
    string? Group = null,
    IReadOnlyList<string>? Status = null,
    string? Host = null,
    [property: JsonPropertyName("verify")] bool? ConfiguredVerify = null,
    string? CaFile = null,
    string? Expect = null,
    [property: JsonPropertyName("every_ms")] int? ConfiguredEveryMs = null,
    [property: JsonPropertyName("timeout_ms")] int? ConfiguredTimeoutMs = null,
    [property: JsonPropertyName("fall")] int? ConfiguredFall = null,
    [property: JsonPropertyName("rise")] int? ConfiguredRise = null,
    int? KillAfterMs = null)
{
    public const int DefaultEveryMs = 5000;
    public const int DefaultFall = 3;

    private static readonly SettingsReader Reader = new("health check");

    [JsonIgnore]
    public bool Verify => ConfiguredVerify ?? true;

    [JsonIgnore]
    public int EveryMs => ConfiguredEveryMs ?? DefaultEveryMs;

    [JsonIgnore]
    public int TimeoutMs => ConfiguredTimeoutMs ?? DefaultEveryMs;

    [JsonIgnore]
    public int Fall => ConfiguredFall ?? DefaultFall;

    [JsonIgnore]
    public int Rise => ConfiguredRise ?? 1;

    /// <summary>Returns the URL of an HTTP, HTTPS or TCP check.</summary>
    /// <exception cref="ResourceException">The URL is invalid.</exception>
    public Uri GetUrl()
    {
        var (text, scheme) = Http is not null ? (Http, "http") : Https is not null ? (Https, "https") : ($"tcp://{Tcp}", "tcp");
        return Uri.TryCreate(text, UriKind.Absolute, out var url) && url.Scheme == scheme && url.Port > 0
            ? url
            : throw new ResourceException($"invalid health check settings: {scheme} must be {(Tcp is null ? "a URL" : "HOST:PORT")}");
    }

    /// <summary>Returns whether an HTTP status code counts as healthy.</summary>
    public bool AcceptsStatus(int code) =>
        (Status ?? ["2xx"]).Any(accepted => accepted == code.ToString(CultureInfo.InvariantCulture) || accepted == $"{code / 100}xx");

    /// <exception cref="ResourceException">The settings are invalid. The message describes the first error.</exception>
    public void Validate()
    {
        Reader.Require(
            new object?[] { Http, Https, Tcp, Command }.Count(static kind => kind is not null) == 1,
            "exactly one of http, https, tcp and command is required");
        Reader.Require(Command is null or [['/', ..], ..], "command must begin with the absolute path of a program");
        Reader.Require(
            EveryMs > 0 && TimeoutMs > 0 && Fall > 0 && Rise > 0 && KillAfterMs is null or > 0,
            "every_ms, timeout_ms, fall, rise and kill_after_ms must be at least 1");
        Reader.Require(Host is null || Host.All(static character => character is > ' ' and <= '~'), "host must be a host name");
        Reader.RequireValidForExec(null, [.. Command ?? [], CaFile ?? "", User ?? "", Group ?? ""]);
        if (Command is null) _ = GetUrl();
    }
}
