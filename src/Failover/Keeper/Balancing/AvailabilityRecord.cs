using Membership.Keeper.Resources;

namespace Membership.Keeper.Balancing;

/// <summary>Records for the next keeper whether <c>available</c> or <c>unavailable</c> was the last of the two to run to its end.</summary>
/// <remarks>Without a record, that keeper runs the command for the current state, because a repetition is better than a gap.</remarks>
internal sealed class AvailabilityRecord(string directory, RunContext run)
{
    private readonly string _file = Path.Join(directory, $"{run.Record.Name}.notified");

    /// <summary>Returns null if this run has no record.</summary>
    public bool? Read()
    {
        string? text = null;
        TryAccess(() => text = File.Exists(_file) ? File.ReadAllText(_file) : null);
        return text == Format(isAvailable: true) ? true : text == Format(isAvailable: false) ? false : null;
    }

    public void Write(bool isAvailable) => TryAccess(() =>
    {
        Directory.CreateDirectory(directory);
        File.WriteAllText(_file, Format(isAvailable));
    });

    public void Delete() => TryAccess(() =>
    {
        if (File.Exists(_file)) File.Delete(_file);
    });

    private string Format(bool isAvailable) => $"{run.Record.StartNumber} {(isAvailable ? "available" : "unavailable")}\n";

    private void TryAccess(Action access)
    {
        try
        {
            access();
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException)
        {
            run.Log($"cannot use {_file}, so a restart of the keeper may repeat a notify command: {e.Message}");
        }
    }
}
