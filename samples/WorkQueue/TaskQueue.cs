using System.Text.Json;
using Membership.Client;

/// <summary>A task, which belongs to one worker until the given time.</summary>
internal sealed record QueuedTask(Guid Id, string Name, DateTime ClaimedUntil = default);

/// <summary>One of three commands. The writer supplies the time and the new id, because Apply must be deterministic.</summary>
internal sealed record QueueCommand(string? Add = null, DateTime? ClaimAt = null, Guid? Acknowledge = null)
{
    public Guid NewId { get; init; } = Guid.NewGuid();
}

/// <summary>The tasks that are not acknowledged yet, oldest first.</summary>
internal sealed class TaskQueue : IReplicatedState<TaskQueue, QueuedTask?>
{
    public static readonly TimeSpan ClaimTime = TimeSpan.FromSeconds(30);

    public List<QueuedTask> Tasks { get; private init; } = [];

    public QueuedTask? FindUnclaimed(DateTime now) => Tasks.Find(task => task.ClaimedUntil <= now);

    public QueuedTask? Apply(ReadOnlySpan<byte> command)
    {
        switch (JsonSerializer.Deserialize<QueueCommand>(command))
        {
            case { Add: { } name, NewId: var id }: Tasks.Add(new QueuedTask(id, name)); break;
            case { Acknowledge: { } id }: Tasks.RemoveAll(task => task.Id == id); break;
            case { ClaimAt: { } now } when FindUnclaimed(now) is { } task:
                return Tasks[Tasks.IndexOf(task)] = task with { ClaimedUntil = now + ClaimTime };
        }
        return null;
    }

    public Func<Stream, Task> Save(int format)
    {
        var captured = Tasks.ToArray();
        return target => JsonSerializer.SerializeAsync(target, captured);
    }

    public static async Task<TaskQueue> LoadAsync(Stream source, int format) =>
        new() { Tasks = await JsonSerializer.DeserializeAsync<List<QueuedTask>>(source) ?? [] };
}
