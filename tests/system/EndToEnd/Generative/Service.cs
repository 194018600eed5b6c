namespace Membership.EndToEnd.Generative;

/// <summary>The programs that the observer watches.</summary>
[Flags]
internal enum Service
{
    /// <summary>nginx, an ordinary service with a virtual IP.</summary>
    Web = 1,

    /// <summary>writer.py, an exclusive service on the shared disk.</summary>
    Writer = 2,

    /// <summary>A copy of PostgreSQL.</summary>
    Database = 4,

    /// <summary>A copy of the nginx clone behind the balancer.</summary>
    Backend = 8,

    /// <summary>A command under a lock with the ordinary lease.</summary>
    Lock = 16,

    /// <summary>A command under a lock with a lease of 20 s.</summary>
    LongLock = 32,

    /// <summary>Debian's nginx.service, an ordinary service with a virtual IP.</summary>
    Site = 64,

    /// <summary>Debian's mariadb.service, an exclusive service on a second shared disk.</summary>
    MariaDb = 128,

    /// <summary>The programs that get no grace, and so may end once their node's lease has expired.</summary>
    Ordinary = Web | Site | Lock,

    Resources = Web | Writer | Database | Backend | Site | MariaDb,
    All = Resources | Lock | LongLock,
}
