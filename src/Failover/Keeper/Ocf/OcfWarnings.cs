using System.Collections.Concurrent;
using Membership.KeeperContract;

namespace Membership.Keeper.Ocf;

/// <summary>The current warnings about OCF resources, at most one of each kind per resource. Thread-safe.</summary>
internal sealed class OcfWarnings(KeeperLog log)
{
    public const string RefusedCommand = "agent-command-refused";

    private readonly ConcurrentDictionary<(string Resource, string Kind), ScanWarning> _warnings = [];

    /// <summary>Raised when a warning appears or ends.</summary>
    public event Action? Changed;

    public IReadOnlyList<ScanWarning> GetAll() => [.. _warnings.Values.OrderBy(static warning => warning.Name, StringComparer.Ordinal)];

    public ScanWarning? Find(string resource, string kind) => _warnings.GetValueOrDefault((resource, kind));

    /// <summary>Adds and logs a warning. The first text stays, because agents put the time into their output.</summary>
    public void Add(string resource, string kind, string text)
    {
        var warning = new ScanWarning(resource, kind, SingleLineText.Sanitize(text), "");
        if (!_warnings.TryAdd((resource, kind), warning)) return;
        log.WriteLine($"{resource}: {warning.Text}");
        Changed?.Invoke();
    }

    public void Remove(string resource, string kind)
    {
        if (_warnings.TryRemove((resource, kind), out _)) Changed?.Invoke();
    }
}
