//! The generated clients of the API's services, as a session makes them for each try.

use tandem_node::{center_config::UNPACKED_BYTES_MAX, rpc};

use crate::connect::ApiChannel;

/// Bytes in a reply. The largest ones are the history and the export of a configuration.
const REPLY_BYTES_MAX: usize = 2 * UNPACKED_BYTES_MAX;

pub(super) trait Client {
    fn on(channel: ApiChannel) -> Self;
}

macro_rules! clients {
    ($($module:ident::$client:ident,)*) => {$(
        impl Client for rpc::$module::$client<ApiChannel> {
            fn on(channel: ApiChannel) -> Self {
                Self::new(channel).max_decoding_message_size(REPLY_BYTES_MAX)
            }
        }
    )*};
}

clients! {
    agents_client::AgentsClient,
    alerts_client::AlertsClient,
    articles_client::ArticlesClient,
    audit_client::AuditClient,
    calendars_client::CalendarsClient,
    callers_client::CallersClient,
    campaigns_client::CampaignsClient,
    cluster_client::ClusterClient,
    config_client::ConfigClient,
    contacts_client::ContactsClient,
    conversations_client::ConversationsClient,
    dialling_client::DiallingClient,
    drills_client::DrillsClient,
    flows_client::FlowsClient,
    forms_client::FormsClient,
    hosts_client::HostsClient,
    mail_client::MailClient,
    phones_client::PhonesClient,
    planning_client::PlanningClient,
    prompts_client::PromptsClient,
    queues_client::QueuesClient,
    rebalance_client::RebalanceClient,
    recordings_client::RecordingsClient,
    reviews_client::ReviewsClient,
    saved_reports_client::SavedReportsClient,
    sessions_client::SessionsClient,
    settings_client::SettingsClient,
    sign_on_client::SignOnClient,
    sites_client::SitesClient,
    skills_client::SkillsClient,
    statistics_client::StatisticsClient,
    storages_client::StoragesClient,
    teams_client::TeamsClient,
    tenants_client::TenantsClient,
    tokens_client::TokensClient,
    trunks_client::TrunksClient,
    users_client::UsersClient,
    webhooks_client::WebhooksClient,
}
