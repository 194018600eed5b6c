namespace Membership.EndToEnd.Diagnosis;

/// <summary>One way to break a running cluster, and what its operator must find on the first screen.</summary>
/// <param name="Name">What is broken; one of a kind.</param>
/// <param name="Break">Breaks it.</param>
/// <param name="Told">Words of the one sentence that names cause and machine.</param>
internal sealed record Way(string Name, Func<BootedMachines, Task> Break, params string[] Told)
{
    /// <summary>On whose screen it must stand: an operator looks at the machine that he reaches.</summary>
    public string SeenOn { get; init; } = "n2";

    /// <summary>What no command can do: to plug in a cable, to make room on a disk. Done before the named command; null: that command is enough.</summary>
    public Func<BootedMachines, Task>? Hands { get; init; }

    /// <summary>After the hands the named command is needed too.</summary>
    public bool IsCommandNeeded { get; init; }

    /// <summary>What is left to do when the command has mended what it can: a machine that stays off while its services run elsewhere.</summary>
    public Func<BootedMachines, Task>? Later { get; init; }

    /// <summary>The service falls silent and comes back before anybody has read the screen.</summary>
    public bool MendsItself { get; init; }

    /// <summary>The service cannot be there while this lasts.</summary>
    public bool IsOutage { get; init; }

    /// <summary>Typed on a machine.</summary>
    public static Func<BootedMachines, Task> Typed(string machine, string line) => machines => Task.Run(() => machines.Type(machine, line));

    /// <summary>A machine loses its power.</summary>
    public static Func<BootedMachines, Task> Off(string machine) => machines => machines.PowerOffAsync(machine);

    /// <summary>Somebody switches it on.</summary>
    public static Func<BootedMachines, Task> On(string machine) => machines => machines.BootAsync(machine);
}
