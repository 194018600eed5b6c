namespace Membership.Bench.Failover;

/// <summary>Whether the machines have a web server behind the virtual IP, and who starts it.</summary>
internal enum WebServerRole
{
    None,

    /// <summary>Every machine starts the server at boot. The failover system only checks it, as keepalived does.</summary>
    OnEveryMachine,

    /// <summary>The failover system starts, checks and restarts the server.</summary>
    Managed,

    /// <summary>The failover system mounts the <see cref="SharedDisk"/>, and starts a server that reads its page from there.</summary>
    ManagedOnSharedDisk,
}

/// <summary>The nginx behind the virtual IP, and the settings of the health check that all systems use for it.</summary>
internal static class WebServer
{
    public const string ProcessName = "nginx";
    public const int Port = 80;
    public const string LocalUrl = "http://127.0.0.1/";

    /// <summary>The number of consecutive failed checks after which the server counts as failed.</summary>
    public const int FailedChecksMax = 2;

    public static readonly TimeSpan CheckInterval = TimeSpan.FromSeconds(1), CheckTimeout = TimeSpan.FromSeconds(1);

    public static readonly (string File, string Package) RequiredFile = ("/usr/sbin/nginx", "nginx-light");

    /// <summary>Writes the configuration that all machines share. Each machine has its own /run and /var/log.</summary>
    public static void Install(FailoverTestBed bed) => File.WriteAllText(GetConfigurationPath(bed), $$"""
        master_process off;
        pid /run/nginx.pid;
        error_log /var/log/nginx.log;
        events {}
        http {
            access_log off;
            client_body_temp_path /run/nginx-body;
            proxy_temp_path /run/nginx-proxy;
            fastcgi_temp_path /run/nginx-fastcgi;
            uwsgi_temp_path /run/nginx-uwsgi;
            scgi_temp_path /run/nginx-scgi;
            server {
                listen {{Port}} backlog=4096;
                {{(bed.Disk is null ? "return 200 \"ok\\n\";" : $"root {SharedDisk.MountPoint};")}}
            }
        }

        """);

    /// <summary>Returns the program and arguments that run the server in the foreground.</summary>
    public static string[] GetCommand(FailoverTestBed bed) =>
        [RequiredFile.File, "-e", "stderr", "-g", "daemon off;", "-c", GetConfigurationPath(bed)];

    /// <summary>Returns the line of a boot script that starts the server.</summary>
    public static string GetBootScript(FailoverTestBed bed) =>
        $"{string.Join(' ', GetCommand(bed).Select(static word => $"'{word}'"))} >> /var/log/nginx.log 2>&1 &\n";

    public static string GetConfigurationPath(FailoverTestBed bed) => Path.Combine(bed.Folder, "nginx.conf");
}
