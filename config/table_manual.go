package config

import "strings"

// newOptions maps the options that Mosquitto 2.0 does not have to the first version of Mosquitto
// that has them, or to "Unio".
var newOptions = map[string]string{
	"accept_protocol_versions": "2.1", "disable_client_cert_date_checks": "2.1",
	"enable_control_api": "2.1", "enable_proxy_protocol": "2.1", "global_max_clients": "2.1",
	"global_max_connections": "2.1", "global_plugin": "2.1", "listener_allow_anonymous": "2.1",
	"listener_auto_id_prefix": "2.1", "max_topic_alias_broker": "2.1", "mptcp": "2.1",
	"packet_buffer_size": "2.1", "plugin_load": "2.1", "plugin_use": "2.1",
	"proxy_protocol_v2_require_tls": "2.1", "retain_expiry_interval": "2.1",
	"websockets_origin": "2.1", "tenant_from": "Unio", "tenant_create": "Unio",
	"tenant_allow_hosts": "Unio", "tenant_response_topics": "Unio", "things": "Unio",
	"aws_endpoint": "Unio", "things_s3_endpoint": "Unio", "things_s3_device_endpoint": "Unio",
	"things_s3_key_file": "Unio", "things_s3_region": "Unio", "things_s3_tenant_folder": "Unio",
	"delayed_messages": "Unio", "max_delayed_messages": "Unio", "max_delayed_bytes": "Unio",
	"bridge_ciphers": "2.1", "bridge_ciphers_tls1.3": "2.1", "bridge_max_topic_alias": "2.1",
	"bridge_mptcp": "2.1", "bridge_receive_maximum": "2.1", "bridge_reload_type": "2.1",
	"bridge_session_expiry_interval": "2.1", "bridge_tcp_keepalive": "2.1",
	"bridge_tcp_user_timeout": "2.1", "bridge_tls_use_os_certs": "2.1",
	"admin_file": "Unio", "admin_frame_ancestors": "Unio", "admin_host": "Unio",
	"admin_listener": "Unio", "admin_settings_locked": "Unio", "unix_socket_mode": "Unio",
	"server_reference": "Unio", "auth_hash_memory": "Unio",
	"cluster_address": "Unio", "cluster_data": "Unio", "cluster_bootstrap": "Unio",
	"cluster_insecure": "Unio", "cluster_listener": "Unio",
	"cluster_name": "Unio", "cluster_secret_file": "Unio", "cluster_seed": "Unio",
	"cluster_share_access": "Unio", "cluster_copy_rate": "Unio", "cluster_replicas": "Unio",
	"cluster_retained_cache": "Unio", "admin_proxy_admin": "Unio", "admin_proxy_auth": "Unio",
	"audit_log": "Unio", "log_format": "Unio", "persistence_sync": "Unio",
	"persistence_lazy_sync": "Unio",
	"persistence_reserve":   "Unio", "flow_allow_hosts": "Unio", "flow_key_file": "Unio",
	"event_history_age": "Unio", "event_history_interval": "Unio", "event_history_size": "Unio",
	"explain_to_client": "Unio", "flow_file": "Unio", "rules_file": "Unio",
	"acme_cache": "Unio", "acme_directory": "Unio", "acme_domain": "Unio", "acme_email": "Unio",
	"connect_timeout": "Unio", "max_connection_rate": "Unio",
	"max_unauthenticated_connections": "Unio", "max_subscriptions": "Unio",
	"max_shared_subscriptions": "Unio", "websockets_forwarded_for": "Unio",
	"max_http_connections": "Unio",
	"otlp_endpoint":        "Unio", "otlp_header_file": "Unio", "otlp_sample_ratio": "Unio",
	"bridge_preset": "Unio", "bridge_protocol": "Unio", "bridge_websockets_path": "Unio",
	"bridge_max_inflight_qos2": "Unio", "bridge_max_message_rate": "Unio",
	"bridge_max_payload_size": "Unio", "bridge_max_topic_length": "Unio",
	"bridge_max_topic_levels": "Unio", "auth_acl_refresh": "Unio", "http_topics": "Unio",
	"message_timestamp": "Unio", "presence": "Unio", "queue_full": "Unio",
	"message_sender": "Unio", "topic_metrics": "Unio",
	"shared_strategy": "Unio", "cluster_failure_timeout": "Unio", "cluster_zone": "Unio",
	"refuse_denied_will": "Unio", "remote_password_file": "Unio", "bridge_proxy": "Unio",
	"bridge_proxy_password": "Unio", "bridge_proxy_password_file": "Unio",
}

// laterWorks names the planned work that will add each option that is not available. A "*" at the
// end of an option's name stands for any text.
var laterWorks = []struct {
	name    string
	options []string
}{
	{"OpenSSL engines, which are not planned", []string{"tls_*"}},
	{"nothing: Mosquitto has no use for it either", []string{"dhparamfile"}},
}

// laterWork returns the planned work that will add an option, or "".
func laterWork(option string) string {
	for _, work := range laterWorks {
		for _, name := range work.options {
			prefix, cut := strings.CutSuffix(name, "*")
			if name == option || cut && strings.HasPrefix(option, prefix) {
				return work.name
			}
		}
	}
	return ""
}
