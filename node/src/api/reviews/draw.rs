//! `Reviews.Draw`: draws a week's sample at once.

use tandem_cluster::forms::week_of;
use tandem_proto::api::v1 as api;
use tandem_routing::time::UtcMillis;
use tonic::Status;

use super::changes::scorecard;
use crate::{
    api::{Api, forms::CURRENT},
    duties::sampling::{draw, propose_all},
    view::View,
};

impl Api {
    pub(crate) async fn draw_now(
        &self,
        asked: api::DrawReviewsRequest,
    ) -> Result<api::DrawReviewsReply, Status> {
        let look = |view: View<'_>| Ok((view.tenant, scorecard(view, &asked.form)?));
        let (core, (_, (tenant, (form, rules)))) =
            (self.core()?, self.look(&asked.tenant, CURRENT, look).await?);
        if rules.sampling.per_week == 0 {
            return Err(Status::failed_precondition(format!(
                "scorecard {form} draws no sample; give it sample_per_week"
            )));
        }
        let now = core.utc();
        let week = week_of(if asked.week_utc_ms == 0 { now } else { UtcMillis(asked.week_utc_ms) });
        if week > now {
            return Err(Status::invalid_argument("that week has not begun"));
        }
        let drawn =
            draw(&self.foreground, &core, [(tenant, vec![(form.clone(), rules)])].into(), week)
                .await?;
        let calls = drawn.calls();
        let agents = drawn.agents(&form) as u64;
        let commands = Vec::from_iter(
            drawn.commands().into_iter().map(|command| command.by(self.origin(&core))),
        );
        let opened = commands.len() as u64;
        propose_all(&core, commands).await?;
        Ok(api::DrawReviewsReply { from_utc_ms: week.0, calls, agents, opened })
    }
}
