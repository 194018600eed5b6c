using System.Text.Json;
using System.Text.Json.Serialization;
using Membership.Linux;

namespace Membership.Daemon.Alerts;

/// <summary>An event that a receiver may still lack.</summary>
internal sealed record WaitingAlert(string Receiver, AlertEvent Event);

/// <summary>Carries the undelivered events from a daemon that shuts down to the next one, in the state directory.</summary>
/// <param name="onError">Called with the reason if events are lost. No failure here may stop or hold up the daemon.</param>
internal sealed class WaitingAlertsFile(string directory, Action<string> onError)
{
    public const string Name = "waiting-alerts";

    private string Location => Path.Join(directory, Name);

    /// <summary>Returns the saved events, and deletes the file so that no later start repeats them.</summary>
    public IReadOnlyList<WaitingAlert> Take()
    {
        try
        {
            if (!File.Exists(Location)) return [];
            var content = File.ReadAllBytes(Location);
            File.Delete(Location);
            return [.. JsonSerializer.Deserialize(content, WaitingAlertsJson.Default.WaitingAlertArray)?.OfType<WaitingAlert>() ?? []];
        }
        catch (Exception error) when (error is IOException or UnauthorizedAccessException or JsonException)
        {
            onError($"cannot read the undelivered alerts in {Name}: {error.Message}");
            return [];
        }
    }

    /// <summary>Writes nothing if there are no events.</summary>
    public void Save(WaitingAlert[] alerts)
    {
        if (alerts.Length == 0) return;
        try
        {
            new AtomicFile(Location, Durability.ProcessCrash) { Mode = AtomicFile.OwnerOnly }
                .Write(JsonSerializer.SerializeToUtf8Bytes(alerts, WaitingAlertsJson.Default.WaitingAlertArray));
        }
        catch (Exception error) when (error is IOException or UnauthorizedAccessException)
        {
            onError($"cannot save the undelivered alerts in {Name}: {error.Message}");
        }
    }
}

[JsonSourceGenerationOptions(
    PropertyNamingPolicy = JsonKnownNamingPolicy.SnakeCaseLower,
    RespectNullableAnnotations = true,
    RespectRequiredConstructorParameters = true)]
[JsonSerializable(typeof(WaitingAlert[]))]
internal sealed partial class WaitingAlertsJson : JsonSerializerContext;
