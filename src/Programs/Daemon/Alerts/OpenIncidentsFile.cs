using Google.Protobuf;
using Membership.Linux;
using Membership.V1;

namespace Membership.Daemon.Alerts;

/// <summary>Stores the open episodes and the placements, so that ends and moves are reported even if all daemons have stopped.</summary>
/// <remarks>For one caller at a time. A write runs in the background, because an alert about a hung disk must still be sent.</remarks>
/// <param name="onError">Called, on any thread, with the reason if the file cannot be used.</param>
internal sealed class OpenIncidentsFile(string directory, Action<string> onError)
{
    public const string Name = "open-incidents";

    private AlertReport _written = new();

    /// <summary>The latest write, which never fails.</summary>
    public Task Writing { get; private set; } = Task.CompletedTask;

    private string Location => Path.Join(directory, Name);

    /// <summary>Returns what the previous daemon has stored.</summary>
    public AlertReport Read()
    {
        try
        {
            if (File.Exists(Location)) _written = AlertReport.Parser.ParseFrom(File.ReadAllBytes(Location));
        }
        catch (Exception error) when (error is IOException or UnauthorizedAccessException)
        {
            onError($"cannot read the open incidents in {Name}: {error.Message}");
        }

        return _written;
    }

    /// <summary>Starts a write if the episodes have changed. Does nothing while an earlier write is in progress.</summary>
    public void Update(AlertReport episodes)
    {
        if (!Writing.IsCompleted || episodes.Equals(_written)) return;
        _written = episodes;
        Writing = Task.Run(() => Write(episodes.ToByteArray()));
    }

    private void Write(byte[] content)
    {
        try
        {
            if (content.Length == 0) File.Delete(Location);
            else new AtomicFile(Location, Durability.PowerLoss) { Mode = AtomicFile.OwnerOnly }.Write(content);
        }
        catch (Exception error) when (error is IOException or UnauthorizedAccessException)
        {
            onError($"cannot save the open incidents in {Name}: {error.Message}");
        }
    }
}
